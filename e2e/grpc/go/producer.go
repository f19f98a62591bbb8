package main

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	client "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

var producers = map[string]client.Producer{}
var producersLock sync.Mutex

// text gives a body without the dots that give it its size.
func text(body []byte) string {
	return strings.TrimRight(string(body), ".")
}

func config(given options) *client.Config {
	return &client.Config{
		Endpoint:      given["endpoints"],
		ConsumerGroup: given["group"],
		Credentials:   &credentials.SessionCredentials{AccessKey: given["accessKey"], AccessSecret: given["secretKey"]},
	}
}

// check decides what `outcomes` left open: the server asks about it.
func check(message *client.MessageView) client.TransactionResolution {
	show(object{"checked": text(message.GetBody())})
	if message.GetProperties()["outcome"] == "commit-later" {
		return client.COMMIT
	}
	return client.ROLLBACK
}

// producerOf gives one producer for each topic: the server asks about transactions only those that have named the topic
// at their start.
func producerOf(given options) (client.Producer, error) {
	topic := given["topic"]
	producersLock.Lock()
	defer producersLock.Unlock()
	if known, found := producers[topic]; found {
		return known, nil
	}
	checker := client.WithTransactionChecker(&client.TransactionChecker{Check: check})
	producer, err := client.NewProducer(config(given), client.WithTopics(topic), checker)
	if err != nil {
		return nil, err
	}
	producer.(interface{ SetRequestTimeout(time.Duration) }).SetRequestTimeout(given.duration("sendTimeoutMs"))
	if err := producer.Start(); err != nil {
		return nil, err
	}
	producers[topic] = producer
	return producer, nil
}

func messageOf(given options, index int) (*client.Message, error) {
	number := strconv.Itoa(index)
	body := given["prefix"] + "-" + number
	body += strings.Repeat(".", max(0, given.number("size", 0)-len(body)))
	message := &client.Message{Topic: given["topic"], Body: []byte(body)}
	for key, value := range given {
		if name, found := strings.CutPrefix(key, "property."); found {
			message.AddProperty(name, strings.Replace(value, "#", number, 1))
		}
	}
	if tags, found := given["tags"]; found {
		message.SetTag(nth(tags, index))
	}
	if keys, found := given["keys"]; found {
		message.SetKeys(keys+"-"+number, keys+"-all")
	}
	if groups, found := given["groups"]; found {
		message.SetMessageGroup(nth(groups, index))
	}
	if lite, found := given["lite"]; found {
		message.SetLiteTopic(nth(lite, index))
	}
	if _, found := given["delayMs"]; found {
		message.SetDelayTimestamp(time.Now().Add(given.duration("delayMs")))
	}
	if priorities, found := given["priorities"]; found {
		priority, err := strconv.Atoi(nth(priorities, index))
		if err != nil {
			return nil, err
		}
		return message, message.SetPriority(int32(priority))
	}
	return message, nil
}

func send(given options) (object, error) {
	producer, err := producerOf(given)
	if err != nil {
		return nil, err
	}
	sent := []object{}
	for index := range given.number("count", 1) {
		message, err := messageOf(given, index)
		if err != nil {
			return nil, err
		}
		one := object{"body": text(message.Body)}
		sent = append(sent, one)
		if outcomes, found := given["outcomes"]; found {
			one["messageId"], err = sendInTransaction(producer, message, nth(outcomes, index))
			if err != nil {
				return nil, err
			}
			continue
		}
		receipts, err := producer.Send(context.Background(), message)
		if err != nil {
			return nil, err
		}
		one["messageId"] = receipts[0].MessageID
		one["recallHandle"] = receipts[0].RecallHandle
	}
	return object{"sent": sent}, nil
}

func sendInTransaction(producer client.Producer, message *client.Message, outcome string) (string, error) {
	message.AddProperty("outcome", outcome)
	transaction := producer.BeginTransaction()
	receipts, err := producer.SendWithTransaction(context.Background(), message, transaction)
	if err != nil {
		return "", err
	}
	switch outcome {
	case "commit":
		err = transaction.Commit()
	case "rollback":
		err = transaction.RollBack()
	}
	return receipts[0].MessageID, err
}

func recall(given options) (object, error) {
	producer, err := producerOf(given)
	if err != nil {
		return nil, err
	}
	messageId, err := producer.Recall(context.Background(), given["topic"], given["handle"])
	return object{"messageId": messageId}, err
}
