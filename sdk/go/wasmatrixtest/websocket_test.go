//go:build !wasip1

package wasmatrixtest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

func TestWebSocketsRunBesideRequests(t *testing.T) {
	env, bus, ended := Start(t, onlyMessages), wasmatrix.Messaging("messaging"), make(chan error, 2)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /", func(http.ResponseWriter, *http.Request) { _ = bus.Publish("news", []byte("hello")) })
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		news, c := must(bus.SubscribeEach("news")), must(websocket.Accept(w, r, nil))
		go func() { // the connection outlasts the handler
			defer c.CloseNow() //nolint:errcheck // the client has closed it
			for ctx := c.CloseRead(context.Background()); ; {
				m, err := news.ReceiveContext(ctx)
				if err == nil {
					err = c.Write(ctx, websocket.MessageText, m.Data)
				}
				if err != nil {
					ended <- err
					return
				}
			}
		}()
	})
	wasmhttp.Handle(mux)
	var clients [2]*websocket.Conn
	for n := range clients {
		c, _, err := websocket.Dial(t.Context(), env.URL(), nil)
		if err != nil {
			t.Fatal(err)
		}
		clients[n] = c
	}
	for range 2 {
		env.Do(httptest.NewRequest(http.MethodPost, "/", nil))
		for _, c := range clients {
			if _, got, err := c.Read(t.Context()); string(got) != "hello" || err != nil {
				t.Fatalf("received %q, %v", got, err)
			}
		}
	}
	if err := clients[0].Close(websocket.StatusNormalClosure, ""); err != nil {
		t.Error(err)
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the wait for a message has ended with %v", err)
	}
}
