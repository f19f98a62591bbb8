// Programs that need their own cluster.
package main

import (
	"fmt"
	"slices"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

func init() {
	programs["readOnlyMaster"] = readOnlyMaster
	programs["failBacklog"] = failBacklog
}

// More messages fail on the read-only master than the client has goroutines for a topic.
func readOnlyMaster(app *App) {
	topic := app.spreadTopic("orders")
	for number := 0; number < 50; number++ {
		app.send(message(topic, fmt.Sprint(number)))
	}
	retries := app.retries("billing", 16)
	app.operator("closeToProducers")
	origin := func(one *primitive.MessageExt) string { return one.GetProperty("RETRY_TOPIC") }
	inbox := &Inbox{fails: func(one *primitive.MessageExt) bool { return origin(one) == "" }}
	app.consume("billing", topic, inbox, retries)
	stored := func() int {
		deliveries := inbox.each(func(one *primitive.MessageExt) string { return origin(one) + body(one) })
		return len(slices.Compact(sorted(startingWith(topic, deliveries))))
	}
	app.await("all retries", func() bool { return stored() == 50 })
	app.observe("retries from the brokers", stored())
}

func failBacklog(app *App) {
	inbox := app.consume("billing", app.operator("backlog"), &Inbox{fails: always}, app.retries("billing", 2)).await(3)
	app.observe("attempts", sorted(inbox.each(attempt)))
}
