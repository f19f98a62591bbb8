//go:build !v2.1.0

// The programs of the version matrix that need the API of 2.1.1.
package main

import (
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

func init() {
	programs["startAtTimestamp"] = startAtTimestamp
	programs["requestReply"] = requestReply
}

func startAtTimestamp(app *App) {
	topic := app.topic("orders")
	app.send(message(topic, "old"))
	start := time.Now().Truncate(time.Second).Add(2 * time.Second)
	app.await("the starting time", func() bool { return time.Now().After(start) })
	app.send(message(topic, "new"))
	inbox := app.consume("billing", topic, &Inbox{}, consumer.WithConsumerOrder(true),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromTimestamp), consumer.WithConsumeTimestamp(start.UTC().Format("20060102150405")))
	app.observe("received", inbox.awaitBody("new").each(body))
}

// The request topic is on one master, and the responder alternates between the masters of the reply topic.
func requestReply(app *App) {
	topic := app.topic("questions")
	responder := app.newProducer("responder")
	app.send(message(topic, "ready"))
	respond := func(one *primitive.MessageExt) bool {
		if body(one) == "ready" {
			return false
		}
		reply := must(consumer.CreateReplyMessage(one, nil))
		// CreateReplyMessage ignores its body argument.
		reply.Body = []byte("re " + body(one))
		// The requester reports a lost reply, so the result is not needed.
		go responder.SendSync(background, reply)
		return false
	}
	app.consume("service", topic, &Inbox{fails: respond}).await(1)
	app.operator("producerKnown", app.name("producer"))
	var replies []string
	for _, question := range []string{"1", "2", "3", "4"} {
		reply, err := app.sender.Request(background, requestTimeout, message(topic, question))
		if err != nil {
			app.observe("replies", "some are lost")
			return
		}
		replies = append(replies, string(reply.Body))
	}
	app.observe("replies", replies)
}
