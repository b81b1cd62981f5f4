// This server follows scripts, which ../node/server.js explains.
package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type seen struct {
	Requests                  int
	Method, Target, Body, End string
	Header, Trailer           map[string][]string
}

type record struct {
	seen         seen
	begun, ended chan struct{}
}

var (
	mu      sync.Mutex // guards all records
	records = map[string]*record{}
	pattern = make([]byte, 251*256)
)

func main() {
	for n := range pattern {
		pattern[n] = byte(n % 251)
	}
	log.Fatal(http.ListenAndServe(os.Getenv("HOST")+":"+cmp.Or(os.Getenv("PORT"), "3000"), http.HandlerFunc(serve)))
}

func serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header["X-Ask"] != nil:
		tell(w, strings.Fields(r.Header.Get("X-Ask")))
	case r.Header["X-Script"] != nil:
		follow(w, r)
	default:
		w.Header().Set("X-Ping", r.Header.Get("X-Ping"))
	}
}

func recordOf(id string) *record {
	mu.Lock()
	defer mu.Unlock()
	if records[id] == nil {
		records[id] = &record{begun: make(chan struct{}), ended: make(chan struct{})}
	}
	return records[id]
}

func (r *record) note(change func(*seen)) {
	mu.Lock()
	defer mu.Unlock()
	change(&r.seen)
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // 0 for none
	return n
}

func tell(w http.ResponseWriter, ask []string) {
	rec := recordOf(ask[0])
	until := rec.begun
	if ask[1] == "ended" {
		until = rec.ended
	}
	select {
	case <-until:
	case <-time.After(time.Duration(number(ask[2])) * time.Millisecond):
	}
	var saw seen
	rec.note(func(s *seen) {
		if saw = *s; ask[1] == "ended" {
			delete(records, ask[0])
		}
	})
	_ = json.NewEncoder(w).Encode(saw)
}

func lower(h http.Header) map[string][]string {
	all := map[string][]string{}
	for name, values := range h {
		all[strings.ToLower(name)] = values
	}
	return all
}

func follow(w http.ResponseWriter, r *http.Request) {
	rec := recordOf(r.Header.Get("X-Id"))
	rec.note(func(s *seen) {
		s.Method, s.Target, s.Header = r.Method, r.RequestURI, lower(r.Header)
		s.Header["host"], s.Header["transfer-encoding"] = []string{r.Host}, r.TransferEncoding
		s.Header["trailer"] = slices.Sorted(maps.Keys(r.Trailer))
		if s.Requests++; s.Requests == 1 {
			close(rec.begun)
		}
	})
	defer rec.note(func(s *seen) {
		if s.End == "" {
			s.End = "ended"
			close(rec.ended)
		}
	})
	control, steps := http.NewResponseController(w), strings.Fields(r.Header.Get("X-Script"))
	if slices.Contains(steps, "read") {
		_ = control.EnableFullDuplex()
	}
	for n, step := range steps { // the client notices all errors of writing
		name, argument, _ := strings.Cut(step, ":")
		switch name {
		case "read":
			if !read(r, rec) {
				return
			}
		case "count":
			size, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, size)
		case "inform":
			w.Header().Set("Link", fmt.Sprintf("</%d.css>; rel=preload; as=style", n))
			w.WriteHeader(number(argument))
			w.Header().Del("Link")
		case "set":
			header, value, _ := strings.Cut(argument, ":")
			w.Header().Add(header, value)
		case "head":
			w.WriteHeader(number(argument))
		case "write":
			for left := number(argument); left > 0; left -= len(pattern) {
				_, _ = w.Write(pattern[:min(left, len(pattern))])
			}
			_ = control.Flush()
		case "trailer":
			_ = control.Flush()
			w.Header().Set(http.TrailerPrefix+"X-Sum", "2")
		case "end":
			_ = control.Flush()
		case "pause":
			time.Sleep(time.Duration(number(argument)) * time.Millisecond)
		case "await":
			<-r.Context().Done()
		case "abort":
			panic(http.ErrAbortHandler)
		case "echo":
			echo(control, number(argument))
		}
	}
}

func read(r *http.Request, rec *record) (complete bool) {
	sum := sha256.New()
	size, err := io.Copy(sum, r.Body)
	rec.note(func(s *seen) {
		if s.Body = "incomplete"; err == nil {
			s.Body, s.Trailer = fmt.Sprintf("%d bytes %.4x", size, sum.Sum(nil)), lower(r.Trailer)
		}
	})
	return err == nil
}

func echo(control *http.ResponseController, size int) {
	conn, buffered, err := control.Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	_, _ = io.CopyN(conn, buffered, int64(size))
}
