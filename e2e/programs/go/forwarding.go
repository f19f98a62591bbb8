// This client finds the handler of a retry by RETRY_TOPIC, so these programs depend on that property.
package main

import (
	"slices"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

func init() { programs["failDeadLetter"] = failDeadLetter }

// The handler of dead letters fails once. A later marker that fails twice ends the wait for that retry.
func failDeadLetter(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "a"))
	app.consume("billing", topic, &Inbox{fails: always, retryLevel: -1}, app.retries("billing", 1))
	dead := app.deadLetters("billing", "any")
	failsFirst := once("a")
	inbox := &Inbox{fails: func(one *primitive.MessageExt) bool {
		return failsFirst(one) || body(one) == "marker" && one.ReconsumeTimes < 2
	}}
	app.consume("audit", dead, inbox, app.retries("audit", 16)).await(1)
	app.send(message(dead, "marker"))
	app.await("the marker", func() bool { return slices.Contains(inbox.each(attempt), "marker 2") })
	app.observe("deliveries", len(startingWith("a", inbox.each(body))))
}
