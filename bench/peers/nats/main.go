// The Go client of NATS reads a backlog. bench/clients/client-process.ts describes the command and its output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// The client asks for this many messages in advance; its default is 500.
	prefetchMessages = 4000
	// One acknowledgement covers this many messages, as a committed offset does.
	messagesPerAck = 1000
)

func main() {
	connection, err := nats.Connect(os.Args[1])
	check(err)
	js, err := jetstream.New(connection)
	check(err)
	for commands := 1; ; commands++ {
		var group string
		var skipped, count int
		_, err := fmt.Scanf("consume %s %d %d\n", &group, &skipped, &count)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return
		}
		check(err)
		consume(js, os.Args[2], group, skipped, count)
		fmt.Println("done", commands)
	}
}

func consume(js jetstream.JetStream, stream, group string, skipped, count int) {
	config := jetstream.ConsumerConfig{Durable: group, AckPolicy: jetstream.AckAllPolicy, MaxAckPending: -1}
	consumer, err := js.CreateConsumer(context.Background(), stream, config)
	check(err)
	finished := make(chan struct{})
	seen := 0
	var began time.Time
	consuming, err := consumer.Consume(func(message jetstream.Msg) {
		if len(message.Data()) == 0 {
			log.Fatal("a message has no body")
		}
		seen++
		if seen%messagesPerAck == 0 {
			check(message.Ack())
		}
		switch seen {
		case skipped:
			fmt.Println("begin")
			began = time.Now()
		case skipped + count:
			fmt.Println("end", count, time.Since(began).Seconds())
			close(finished)
		}
	}, jetstream.PullMaxMessages(prefetchMessages))
	check(err)
	<-finished
	consuming.Stop()
	check(js.DeleteConsumer(context.Background(), stream, group))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
