// Runs each program in a goroutine. See ../driver.ts for the protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

const (
	waitLimit      = 100 * time.Second
	requestTimeout = 30 * time.Second
)

var (
	programs   = map[string]func(*App){}
	background = context.Background()
)

// App is one run of a program. Each of its clients has its own connections.
type App struct {
	id, address string
	responses   chan string
	sender      rocketmq.Producer
}

func main() {
	rlog.SetLogLevel("error")
	apps := map[string]*App{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fields := strings.Split(input.Text(), "\t")
		if fields[0] == "response" {
			apps[fields[1]].responses <- fields[2]
			continue
		}
		app := &App{id: fields[1], address: fields[2], responses: make(chan string, 1)}
		apps[app.id] = app
		go app.execute(programs[fields[4]])
	}
}

func (app *App) execute(program func(*App)) {
	defer func() {
		if problem := recover(); problem != nil {
			app.observe("error", problem)
		}
		app.print("done")
	}()
	if program == nil {
		panic("not in this version's API")
	}
	program(app)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func (app *App) print(kind string, fields ...string) {
	fmt.Printf("%s\t%s\t%s\n", kind, app.id, strings.Join(fields, "\t"))
}

func (app *App) observe(name string, value any) {
	if items, isList := value.([]string); isList {
		value = strings.Join(items, ", ")
		if len(items) == 0 {
			value = "nothing"
		}
	}
	app.print("observe", name, strings.Join(strings.Fields(fmt.Sprint(value)), " "))
}

func (app *App) operator(words ...string) string {
	app.print("request", words...)
	return <-app.responses
}

func (app *App) name(name string) string { return app.id + "_" + name }

func (app *App) topic(name string) string { return app.operator("topic", app.name(name), "last") }

func (app *App) spreadTopic(name string) string { return app.operator("topic", app.name(name), "all") }

func (app *App) deadLetters(group, masters string) string {
	return app.operator("route", "%DLQ%"+app.name(group), masters)
}

// Also creates the retry topic, which the client would otherwise discover only after 30 s.
func (app *App) retries(group string, limit int32) consumer.Option {
	app.operator("retryTopic", app.name(group))
	return consumer.WithMaxReconsumeTimes(limit)
}

func (app *App) await(what string, condition func() bool) {
	app.print("waiting")
	for deadline := time.Now().Add(waitLimit); !condition(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			app.observe("timeout", what)
			return
		}
	}
}

func (app *App) producerOptions(group string) []producer.Option {
	return []producer.Option{
		producer.WithNameServer([]string{app.address}),
		producer.WithGroupName(app.name(group)),
		producer.WithInstanceName(app.name(group)),
		producer.WithSendMsgTimeout(requestTimeout),
	}
}

func (app *App) newProducer(group string, options ...producer.Option) rocketmq.Producer {
	sender := must(rocketmq.NewProducer(append(app.producerOptions(group), options...)...))
	check(sender.Start())
	return sender
}

// Several messages are sent as a batch.
func (app *App) send(messages ...*primitive.Message) *primitive.SendResult {
	if app.sender == nil {
		app.sender = app.newProducer("producer")
	}
	return must(app.sender.SendSync(background, messages...))
}

// The properties alternate names and values.
func message(topic, body string, properties ...string) *primitive.Message {
	made := primitive.NewMessage(topic, []byte(body))
	for at := 0; at < len(properties); at += 2 {
		made.WithProperty(properties[at], properties[at+1])
	}
	return made
}

// Inbox is a push consumer that records its deliveries.
type Inbox struct {
	selector   consumer.MessageSelector
	fails      func(*primitive.MessageExt) bool
	retryLevel int

	app      *App
	lock     sync.Mutex
	keys     []string
	messages []*primitive.MessageExt
}

func (app *App) consume(group, topic string, inbox *Inbox, options ...consumer.Option) *Inbox {
	inbox.app = app
	// The default batch size is 512 in 2.1.0, and 1 in later versions.
	options = append(options, consumer.WithConsumeMessageBatchMaxSize(1), consumer.WithNameServer([]string{app.address}),
		consumer.WithGroupName(app.name(group)), consumer.WithInstance(app.name(group)))
	client := must(rocketmq.NewPushConsumer(options...))
	check(client.Subscribe(topic, inbox.selector, inbox.deliver))
	check(client.Start())
	return inbox
}

func (inbox *Inbox) deliver(ctx context.Context, batch ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	inbox.lock.Lock()
	defer inbox.lock.Unlock()
	// The client repeats a request after 3 s, whatever its settings, so a busy machine can cause duplicates.
	if key := batch[0].MsgId + attempt(batch[0]); !slices.Contains(inbox.keys, key) {
		inbox.keys = append(inbox.keys, key)
		inbox.messages = append(inbox.messages, batch[0])
	}
	if inbox.fails == nil || !inbox.fails(batch[0]) {
		return consumer.ConsumeSuccess, nil
	}
	if concurrent, is := primitive.GetConcurrentlyCtx(ctx); is {
		concurrent.DelayLevelWhenNextConsume = inbox.retryLevel
		return consumer.ConsumeRetryLater, nil
	}
	return consumer.SuspendCurrentQueueAMoment, nil
}

func (inbox *Inbox) await(count int) *Inbox {
	inbox.app.await(fmt.Sprint(count, " deliveries"), func() bool { return len(inbox.each(body)) >= count })
	return inbox
}

func (inbox *Inbox) awaitBody(text string) *Inbox {
	inbox.app.await("the delivery of "+text, func() bool { return slices.Contains(inbox.each(body), text) })
	return inbox
}

func (inbox *Inbox) each(describe func(*primitive.MessageExt) string) (items []string) {
	inbox.lock.Lock()
	defer inbox.lock.Unlock()
	for _, one := range inbox.messages {
		items = append(items, describe(one))
	}
	return items
}

func body(one *primitive.MessageExt) string { return string(one.Body) }

func attempt(one *primitive.MessageExt) string { return fmt.Sprint(body(one), " ", one.ReconsumeTimes) }

func always(*primitive.MessageExt) bool { return true }

// Returns a handler that fails the first delivery of a body.
func once(failing string) func(*primitive.MessageExt) bool {
	hasFailed := false
	return func(one *primitive.MessageExt) bool {
		fails := !hasFailed && body(one) == failing
		hasFailed = hasFailed || fails
		return fails
	}
}

func sorted(items []string) []string {
	slices.Sort(items)
	return items
}

func startingWith(prefix string, items []string) []string {
	return slices.DeleteFunc(items, func(item string) bool { return !strings.HasPrefix(item, prefix) })
}
