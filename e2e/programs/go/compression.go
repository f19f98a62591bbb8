//go:build !v2.1.0

// This client passes a body that is not zlib to the application.
package main

import (
	"bytes"
	"compress/gzip"
)

func init() { programs["ownCompression"] = ownCompression }

func ownCompression(app *App) {
	topic := app.topic("orders")
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	must(writer.Write([]byte("a")))
	check(writer.Close())
	sent := message(topic, packed.String())
	sent.Compress = true
	sent.CompressedBody = packed.Bytes()
	app.send(sent)
	got := app.consume("billing", topic, &Inbox{}).await(1).messages[0]
	app.observe("arrives unchanged", body(got) == packed.String())
}
