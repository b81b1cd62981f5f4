// This guest has WebSockets with our SDK. The benchmarks use it, too.
package main

import (
	"fmt"
	"net/http"
	"os"

	"github.com/coder/websocket"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"

	"websockets/echo"
)

func init() {
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "version %s", os.Getenv("VERSION")) })
	http.HandleFunc("/coder", echo.Coder)
	http.HandleFunc("/gorilla", echo.Gorilla)
	http.HandleFunc("/chat", chat)
	http.HandleFunc("/feed", feed)
	http.HandleFunc("/misbehave", misbehave)
	wasmhttp.Handle(http.DefaultServeMux)
}

func main() {}

var bus = wasmatrix.Messaging("messaging")

// chat is the example of docs/reference/websockets.md.
func chat(w http.ResponseWriter, r *http.Request) {
	room, err := bus.SubscribeEach("chat")
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	c, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has answered
	}
	defer c.CloseNow()
	go func() {
		for m, err := range room.Messages() {
			if err != nil || c.Write(r.Context(), websocket.MessageText, m.Data) != nil {
				c.CloseNow()
				return
			}
		}
	}()
	for {
		_, text, err := c.Read(r.Context())
		if err != nil || bus.Publish("chat", text) != nil {
			return
		}
	}
}

// feed only sends the messages of the chat.
func feed(w http.ResponseWriter, r *http.Request) {
	room, err := bus.SubscribeEach("chat")
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	c, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer c.CloseNow()
	ctx := c.CloseRead(r.Context())
	for {
		m, err := room.ReceiveContext(ctx)
		if err != nil || c.Write(ctx, websocket.MessageText, m.Data) != nil {
			fmt.Println("the feed has ended:", err)
			return
		}
	}
}

// misbehave does what its client's first message says.
func misbehave(w http.ResponseWriter, r *http.Request) {
	c, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	_, order, _ := c.Read(r.Context())
	switch string(order) {
	case "spin":
		for {
		}
	case "panic":
		panic("as ordered")
	case "stay": // it never closes the connection
		c.Write(r.Context(), websocket.MessageText, order)
	}
}
