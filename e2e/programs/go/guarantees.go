// The programs of the version matrix.
package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

func init() {
	programs["firstMessage"] = firstMessage
	programs["newTopic"] = newTopic
	programs["startAtFirst"] = startAtFirst
	programs["sendModes"] = sendModes
	programs["batch"] = batch
	programs["order"] = order
	programs["retry"] = retry
	programs["immediateDeadLetter"] = immediateDeadLetter
	programs["orderedDeadLetter"] = orderedDeadLetter
	programs["delay"] = delay
	programs["transaction"] = transaction
	programs["filters"] = filters
	programs["undecodable"] = undecodable
}

func firstMessage(app *App) {
	topic := app.topic("orders")
	sent := app.send(message(topic, "größe 漢字", "TAGS", "paid", "KEYS", "k1", "region", "eu"))
	got := app.consume("billing", topic, &Inbox{}).await(1).messages[0]
	app.observe("received", []string{body(got), got.GetTags(), got.GetKeys(), got.GetProperty("region")})
	app.observe("has the ID of the send", got.MsgId == sent.MsgID)
}

// This client cannot start a consumer before its topic exists.
func newTopic(app *App) {
	topic := app.name("orders")
	for number := 1; number <= 8; number++ {
		app.send(message(topic, fmt.Sprint(number)))
	}
	app.operator("route", topic, "any")
	app.observe("received", sorted(app.consume("billing", topic, &Inbox{}).await(8).each(body)))
}

func startAtFirst(app *App) {
	topic := app.spreadTopic("orders")
	app.send(message(topic, "old"))
	inbox := app.consume("billing", topic, &Inbox{}, consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset)).await(1)
	app.send(message(topic, "new"))
	app.observe("received", inbox.await(2).each(body))
}

func sendModes(app *App) {
	topic := app.spreadTopic("orders")
	large := strings.Repeat("large", 4000)
	app.send(message(topic, "sync"))
	app.send(message(topic, large))
	results := make(chan error, 4)
	report := func(_ context.Context, _ *primitive.SendResult, err error) { results <- err }
	for count := 0; count < 2; count++ {
		check(app.sender.SendAsync(background, report, message(topic, "async")))
		check(<-results)
	}
	for count := 0; count < 2; count++ {
		check(app.sender.SendOneWay(background, message(topic, "oneway")))
	}
	describe := func(one *primitive.MessageExt) string { return strings.Replace(body(one), large, "compressed", 1) }
	app.observe("received", sorted(app.consume("billing", topic, &Inbox{}).await(6).each(describe)))
}

func batch(app *App) {
	topic := app.spreadTopic("orders")
	app.send(message(topic, "a", "line", "1"), message(topic, "b", "line", "2"))
	describe := func(one *primitive.MessageExt) string {
		return fmt.Sprint(body(one), one.GetProperty("line"), " at ", one.QueueOffset)
	}
	app.observe("received", sorted(app.consume("billing", topic, &Inbox{}).await(2).each(describe)))
}

func order(app *App) {
	topic := app.spreadTopic("orders")
	app.sender = app.newProducer("producer", producer.WithQueueSelector(producer.NewHashQueueSelector()))
	for _, step := range []string{"a1", "b1", "a2", "b2", "a3", "b3"} {
		app.send(message(topic, step).WithShardingKey(step[:1]))
	}
	inbox := app.consume("billing", topic, &Inbox{fails: once("a2")}, consumer.WithConsumerOrder(true))
	inbox.awaitBody("a3").awaitBody("b3")
	app.observe("key a", startingWith("a", inbox.each(body)))
	app.observe("key b", startingWith("b", inbox.each(body)))
}

func retry(app *App) {
	topic := app.spreadTopic("orders")
	app.send(message(topic, "a"))
	app.send(message(topic, "b"))
	inbox := app.consume("billing", topic, &Inbox{fails: always}, app.retries("billing", 2)).await(6)
	dead := app.consume("audit", app.deadLetters("billing", "all"), &Inbox{}).await(2)
	app.observe("attempts", sorted(inbox.each(attempt)))
	app.observe("dead letters", sorted(dead.each(body)))
}

func immediateDeadLetter(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "a"))
	inbox := app.consume("billing", topic, &Inbox{fails: always, retryLevel: -1}, app.retries("billing", 1))
	app.observe("dead letters", app.consume("audit", app.deadLetters("billing", "any"), &Inbox{}).await(1).each(body))
	app.observe("attempts", inbox.each(attempt))
}

func orderedDeadLetter(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "poison"))
	app.send(message(topic, "next"))
	inbox := &Inbox{fails: func(one *primitive.MessageExt) bool { return body(one) == "poison" }}
	app.consume("billing", topic, inbox, app.retries("billing", 2), consumer.WithConsumerOrder(true))
	app.observe("received", slices.Compact(inbox.awaitBody("next").each(body)))
	if len(startingWith("poison", inbox.each(body))) == 1 {
		app.observe("retries", 0)
		return
	}
	app.observe("dead letters", app.consume("audit", app.deadLetters("billing", "any"), &Inbox{}).await(1).each(body))
}

func delay(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "hour").WithDelayTimeLevel(18))
	app.send(message(topic, "seconds").WithDelayTimeLevel(2))
	inbox := app.consume("billing", topic, &Inbox{}).await(1)
	app.observe("received", inbox.each(body))
	app.observe("waited 3 s", inbox.messages[0].StoreTimestamp-inbox.messages[0].BornTimestamp >= 3000)
}

// Decides each transaction as its body says.
type byBody struct{}

func (byBody) ExecuteLocalTransaction(one *primitive.Message) primitive.LocalTransactionState {
	return outcome(string(one.Body), "")
}

func (byBody) CheckLocalTransaction(one *primitive.MessageExt) primitive.LocalTransactionState {
	return outcome(body(one), " at check")
}

func outcome(text, suffix string) primitive.LocalTransactionState {
	switch text {
	case "commit" + suffix:
		return primitive.CommitMessageState
	case "rollback" + suffix:
		return primitive.RollbackMessageState
	}
	return primitive.UnknowState
}

func transaction(app *App) {
	topic := app.spreadTopic("orders")
	sender := must(rocketmq.NewTransactionProducer(byBody{}, app.producerOptions("transactions")...))
	check(sender.Start())
	for _, text := range []string{"rollback", "rollback at check", "commit", "commit at check"} {
		must(sender.SendMessageInTransaction(background, message(topic, text)))
	}
	inbox := app.consume("billing", topic, &Inbox{})
	// Apache's broker delivers a message twice if two checks commit it.
	received := func() []string { return slices.Compact(sorted(inbox.each(body))) }
	app.await("both commits", func() bool { return len(received()) >= 2 })
	app.observe("received", received())
}

func filters(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "a", "TAGS", "created", "amount", "900"))
	app.send(message(topic, "b", "TAGS", "paid", "amount", "9"))
	app.send(message(topic, "c", "TAGS", "refunded", "amount", "900"))
	byTag := &Inbox{selector: consumer.MessageSelector{Type: consumer.TAG, Expression: "paid || refunded"}}
	bySQL := &Inbox{selector: consumer.MessageSelector{Type: consumer.SQL92, Expression: "amount > 100"}}
	app.observe("by tag", sorted(app.consume("receipts", topic, byTag).await(2).each(body)))
	app.observe("by SQL", sorted(app.consume("audit", topic, bySQL).await(2).each(body)))
}

func undecodable(app *App) {
	topic := app.topic("orders")
	app.operator("undecodableBacklog", topic)
	inbox := app.consume("billing", topic, &Inbox{}, consumer.WithConsumerOrder(true)).awaitBody("ok5")
	app.observe("healthy messages", startingWith("ok", inbox.each(body)))
	app.observe("reads zstd", slices.Contains(inbox.each(body), "zstd"))
}
