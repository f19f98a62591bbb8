// The commands `subscribe`, `unsubscribe` and `settle` of e2e/combinations/application.ts.
package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// delivery is a message whose handler waits for `settle`.
type delivery struct {
	message *primitive.MessageExt
	outcome chan string
}

var deliveries sync.Map // By id.
var deliveryIds atomic.Int64
var subscribers sync.Map // By group.

var starts = map[string]consumer.ConsumeFromWhere{
	"first":     consumer.ConsumeFromFirstOffset,
	"last":      consumer.ConsumeFromLastOffset,
	"timestamp": consumer.ConsumeFromTimestamp,
}

func subscribe(given options) (result, error) {
	group, isOrdered := given["group"], given["consumer"] == "ordered"
	settings := []consumer.Option{
		consumer.WithGroupName(group),
		consumer.WithInstance(given["instance"]),
		consumer.WithCredentials(given.credentials()),
		consumer.WithNsResolver(primitive.NewPassthroughResolver(given.namesrv())),
		consumer.WithConsumeFromWhere(starts[given["from"]]),
		// The client reads this time as UTC.
		consumer.WithConsumeTimestamp(time.UnixMilli(int64(given.number("timestampMs", 0))).UTC().Format("20060102150405")),
		consumer.WithConsumerOrder(isOrdered),
	}
	if _, found := given["retriesMax"]; found {
		settings = append(settings, consumer.WithMaxReconsumeTimes(int32(given.number("retriesMax", 0))))
	}
	made, err := rocketmq.NewPushConsumer(settings...)
	if err != nil {
		return nil, err
	}
	listener := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		if handle(group, messages[0]) {
			return consumer.ConsumeSuccess, nil
		}
		if isOrdered {
			return consumer.SuspendCurrentQueueAMoment, nil
		}
		return consumer.ConsumeRetryLater, nil
	}
	selector := consumer.MessageSelector{Type: consumer.ExpressionType(given["type"]), Expression: given["expression"]}
	if err := made.Subscribe(given["topic"], selector, listener); err != nil {
		return nil, err
	}
	subscribers.Store(group, made)
	return result{}, made.Start()
}

func unsubscribe(given options) (result, error) {
	found, _ := subscribers.LoadAndDelete(given["group"])
	return result{}, found.(rocketmq.PushConsumer).Shutdown()
}

// handle returns whether the message is acknowledged.
func handle(group string, m *primitive.MessageExt) bool {
	id := deliveryIds.Add(1)
	outcome := make(chan string)
	deliveries.Store(fmt.Sprint(id), delivery{m, outcome})
	print(result{"delivery": id, "group": group, "topic": m.Topic, "reconsumeTimes": m.ReconsumeTimes,
		"atMs": time.Now().UnixMilli(), "body": fmt.Sprintf("%d bytes, CRC %d", len(m.Body), crc32.ChecksumIEEE(m.Body)),
		"tag": m.GetTags(), "keys": m.GetKeys(), "properties": m.GetProperties()})
	return <-outcome == "acknowledge"
}

func settle(given options) (result, error) {
	open, _ := deliveries.LoadAndDelete(given["delivery"])
	open.(delivery).outcome <- given["outcome"]
	return result{}, nil
}
