// Run with `go test`. The command `apogee` must be on the PATH.
package example

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

type request map[string]any

type response struct {
	OK          bool
	Error       struct{ Code, Message string }
	Nameservers []string
	Messages    []struct{ BodyBase64 []byte }
}

// embed runs `apogee embed` until the test ends, and returns a function that sends it a request.
func embed(t *testing.T) func(request) response {
	server := exec.Command("apogee", "embed")
	server.Stderr = os.Stderr
	input, err := server.StdinPipe()
	check(t, err)
	output, err := server.StdoutPipe()
	check(t, err)
	check(t, server.Start())
	t.Cleanup(func() {
		input.Close()
		check(t, server.Wait())
	})
	requests, responses := json.NewEncoder(input), json.NewDecoder(output)
	return func(r request) (answer response) {
		check(t, requests.Encode(r))
		check(t, responses.Decode(&answer))
		if !answer.OK {
			t.Fatalf("%s [%s]", answer.Error.Message, answer.Error.Code)
		}
		return answer
	}
}

func TestAReminderArrivesAfterTwoHours(t *testing.T) {
	call := embed(t)
	cluster := call(request{"op": "start", "version": 1, "time": "virtual"})

	shop, err := rocketmq.NewProducer(producer.WithNameServer(cluster.Nameservers))
	check(t, err)
	check(t, shop.Start())
	defer shop.Shutdown()
	reminder := primitive.NewMessage("reminders", []byte("order 17")).WithDelayTimeLevel(18)
	_, err = shop.SendSync(context.Background(), reminder)
	check(t, err)

	read := request{"op": "messages", "topic": "reminders"}
	if early := call(read).Messages; len(early) != 0 {
		t.Fatalf("delivered early: %s", early)
	}
	call(request{"op": "advance", "ms": 2 * 3_600_000})
	if due := call(read).Messages; len(due) != 1 || string(due[0].BodyBase64) != "order 17" {
		t.Fatalf("expected order 17, got %s", due)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
