// Process is an ordinary server with memory, files and SQLite. It also runs natively.
package main

import (
	"cmp"
	"context"
	"crypto/sha1"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

var db *sql.DB

func main() {
	if os.Getenv("VERSION") == "broken" {
		log.Fatal("this version is broken")
	}
	db = must(sql.Open("sqlite3", "main.db?_journal=wal&_sync=full"))
	db.SetMaxIdleConns(64)
	must(db.Exec("CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY, value); CREATE TABLE IF NOT EXISTS notes (text)"))
	on("/{$}", func(string) any { return os.Getenv("VERSION") })
	on("/json", func(string) any { return string(must(json.Marshal(map[string]any{"id": 1, "text": "buy milk"}))) })
	on("/query", func(string) any { return value(db, "SELECT max(rowid) FROM notes") })
	on("/insert", func(v string) any { return must(must(db.Exec("INSERT INTO notes VALUES (?)", v)).RowsAffected()) })
	on("/sync", func(v string) any { return must("synced", save("synced", []byte(v))) })
	http.HandleFunc("/events", events)
	http.HandleFunc("/poll", poll)
	http.HandleFunc("/socket", socket)
	http.HandleFunc("/volume", shelf)
	addChecks()

	stopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	server := &http.Server{}
	listener := must(net.Listen("tcp", cmp.Or(os.Getenv("ADDR"), ":3000"))).(*net.TCPListener)
	go server.Serve(listener)
	<-stopped.Done()
	must(0, errors.Join(server.Shutdown(context.Background()), os.WriteFile("stopped", []byte(os.Getenv("VERSION")), 0o600)))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// on answers with what a function returns for the query of the URL.
func on(path string, f func(string) any) {
	http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, f(r.FormValue("v"))) })
}

// value returns the only value of a query, or its error.
func value(in *sql.DB, query string, args ...any) (v any) {
	if err := in.QueryRow(query, args...).Scan(&v); err != nil {
		return err
	}
	return v
}

var hub sync.Map // of functions that send a text

func events(w http.ResponseWriter, r *http.Request) {
	texts := make(chan string, 8)
	hub.Store(r, func(text string) { texts <- text })
	defer hub.Delete(r)
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		w.(http.Flusher).Flush()
		select {
		case text := <-texts:
			fmt.Fprintln(w, text)
		case <-r.Context().Done():
			return
		}
	}
}

// poll is a long poll for one text. Shutdown waits for it.
func poll(w http.ResponseWriter, r *http.Request) {
	texts := make(chan string, 8)
	hub.Store(r, func(text string) { texts <- text })
	defer hub.Delete(r)
	select {
	case text := <-texts:
		fmt.Fprint(w, text)
	case <-r.Context().Done():
	}
}

// socket sends short texts over a WebSocket.
func socket(w http.ResponseWriter, r *http.Request) {
	c, buffered, err := http.NewResponseController(w).Hijack()
	defer must(c, err).Close()
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	hub.Store(r, func(text string) { c.Write(append([]byte{0x81, byte(len(text))}, text...)) })
	defer hub.Delete(r)
	io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "+
		base64.StdEncoding.EncodeToString(sum[:])+"\r\n\r\n")
	for err == nil {
		_, err = buffered.ReadByte()
	}
}
