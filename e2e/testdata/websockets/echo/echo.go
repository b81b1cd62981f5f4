// Package echo sends messages back, with both usual libraries and without our SDK.
package echo

import (
	"io"
	"log"
	"net/http"

	coder "github.com/coder/websocket"
	gorilla "github.com/gorilla/websocket"
)

// Coder serves its connection in the handler.
func Coder(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Set-Cookie", "library=coder")
	c, err := coder.Accept(w, r, &coder.AcceptOptions{Subprotocols: []string{"echo"}, CompressionMode: coder.CompressionNoContextTakeover})
	if err != nil {
		return
	}
	defer c.CloseNow()
	c.SetReadLimit(-1)
	for {
		kind, message, err := c.Read(r.Context())
		if err == nil {
			err = c.Write(r.Context(), kind, message)
		}
		if err != nil {
			log.Printf("coder has ended with code %d", coder.CloseStatus(err))
			return
		}
	}
}

// Gorilla returns at once, and leaves its connection to a goroutine.
func Gorilla(w http.ResponseWriter, r *http.Request) {
	upgrader := gorilla.Upgrader{Subprotocols: []string{"echo"}, EnableCompression: true}
	c, err := upgrader.Upgrade(w, r, http.Header{"Set-Cookie": {"library=gorilla"}})
	if err != nil {
		return
	}
	go func() {
		defer c.Close()
		for {
			kind, from, err := c.NextReader()
			if err != nil {
				log.Printf("gorilla has ended: %v", err)
				return
			}
			message, err := io.ReadAll(from)
			if err != nil || c.WriteMessage(kind, message) != nil {
				return
			}
		}
	}()
}
