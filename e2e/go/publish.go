// The command `publish` of e2e/combinations/application.ts.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

var decisions = map[string]primitive.LocalTransactionState{
	"commit":   primitive.CommitMessageState,
	"rollback": primitive.RollbackMessageState,
	"unknown":  primitive.UnknowState,
}

type publisher struct {
	plain         rocketmq.Producer
	transactional rocketmq.TransactionProducer
	// The decision of each message whose transaction is running. The client passes no argument to the listener.
	running sync.Map
}

var publishers sync.Map // By name.
var publisherLock sync.Mutex

func (p *publisher) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	decision, _ := p.running.Load(m)
	return decisions[decision.(string)]
}

func (p *publisher) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	return decisions[m.GetProperty("outcome")]
}

func findPublisher(given options) (*publisher, error) {
	publisherLock.Lock()
	defer publisherLock.Unlock()
	name := given.text("publisher", "go")
	if known, found := publishers.Load(name); found {
		return known.(*publisher), nil
	}
	made := &publisher{}
	resolver := producer.WithNsResolver(primitive.NewPassthroughResolver(given.namesrv()))
	credentials := producer.WithCredentials(given.credentials())
	var err error
	made.plain, err = rocketmq.NewProducer(resolver, credentials,
		producer.WithGroupName(name+"_publisher"), producer.WithInstanceName(name+"_publisher"),
		producer.WithQueueSelector(shardSelector{producer.NewRoundRobinQueueSelector()}))
	if err != nil {
		return nil, err
	}
	// Only the first client of an instance receives transaction checks.
	made.transactional, err = rocketmq.NewTransactionProducer(made, resolver, credentials,
		producer.WithGroupName(name+"_transactions"), producer.WithInstanceName(name+"_transactions"))
	if err != nil {
		return nil, err
	}
	if err := made.plain.Start(); err != nil {
		return nil, err
	}
	if err := made.transactional.Start(); err != nil {
		return nil, err
	}
	publishers.Store(name, made)
	return made, nil
}

func stopPublisher(given options) (result, error) {
	found, _ := publishers.LoadAndDelete(given["publisher"])
	client := found.(*publisher)
	return result{}, errors.Join(client.plain.Shutdown(), client.transactional.Shutdown())
}

func publish(given options) (result, error) {
	client, err := findPublisher(given)
	if err != nil {
		return nil, err
	}
	messages, err := messagesToPublish(given)
	if err != nil {
		return nil, err
	}
	for _, m := range messages {
		m.Topic = given["topic"]
		m.WithShardingKey(given["shardingKey"])
	}
	last := messages[len(messages)-1]
	schedule(last, given)
	if list, found := given["decisions"]; found {
		return result{}, client.sendInTransactions(last, strings.Split(list, ","))
	}
	if given["oneway"] == "true" {
		return result{}, client.plain.SendOneWay(context.Background(), last)
	}
	for i := 0; i < given.number("times", 1); i++ {
		sent, err := client.plain.SendSync(context.Background(), messages...)
		if err != nil {
			return nil, err
		}
		if err := checkStatus(sent); err != nil {
			return nil, err
		}
	}
	return result{}, nil
}

// messagesToPublish returns the received object itself for a forward.
func messagesToPublish(given options) ([]*primitive.Message, error) {
	if id, found := given["delivery"]; found {
		open, _ := deliveries.Load(id)
		return []*primitive.Message{&open.(delivery).message.Message}, nil
	}
	var messages []*primitive.Message
	for i := 0; i < given.number("count", 1); i++ {
		item := given.within(fmt.Sprint(i, "."))
		body, err := bodyOf(item)
		if err != nil {
			return nil, err
		}
		made := primitive.NewMessage(given["topic"], body).WithTag(item["tag"]).WithKeys(strings.Split(item["keys"], " "))
		for name, value := range item.within("property.") {
			made.WithProperty(name, value)
		}
		messages = append(messages, made)
	}
	return messages, nil
}

func bodyOf(given options) ([]byte, error) {
	if text, found := given["body"]; found {
		return []byte(text), nil
	}
	file, err := os.Open(given["bodyFile"])
	if err != nil {
		return nil, err
	}
	defer file.Close()
	body := make([]byte, given.number("bodySize", 0))
	_, err = io.ReadFull(file, body)
	return body, err
}

// schedule sets timers as properties, because the client has no methods for them. It ignores empty values.
func schedule(m *primitive.Message, given options) {
	if level := given.number("delayLevel", 0); level > 0 {
		m.WithDelayTimeLevel(level)
	}
	m.WithProperty("TIMER_DELAY_SEC", given["delaySeconds"])
	m.WithProperty("TIMER_DELIVER_MS", given["deliverAtMs"])
}

func (p *publisher) sendInTransactions(m *primitive.Message, list []string) error {
	defer p.running.Delete(m)
	for _, decision := range list {
		p.running.Store(m, decision)
		sent, err := p.transactional.SendMessageInTransaction(context.Background(), m)
		if err != nil {
			return err
		}
		if err := checkStatus(sent.SendResult); err != nil {
			return err
		}
	}
	return nil
}

func checkStatus(sent *primitive.SendResult) error {
	if sent.Status != primitive.SendOK {
		return fmt.Errorf("the send status is %s", statusNames[sent.Status])
	}
	return nil
}
