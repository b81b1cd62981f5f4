package ingress

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// failing answers all requests, and may fail after that.
type failing func(http.ResponseWriter, *http.Request) error

func (f failing) Serve(_ string, w http.ResponseWriter, r *http.Request) error { return f(w, r) }

// What the client gets is read from its connection.
func TestAccessLogSaysWhatTheClientGot(t *testing.T) {
	trap := rpc.Errorf(rpc.Internal, "the guest failed: wasm trap: unreachable")
	const ok = "HTTP/1.1 200 OK"
	for _, test := range []outcomeTest{
		{name: "complete", body: "hello", want: ok, status: 200, bytes: 5},
		{name: "failed early", then: trap, want: "HTTP/1.1 502 Bad Gateway", status: 502, bytes: 37, why: trap.Message},
		{name: "failed before the response was sent", body: "hello", then: trap, status: 520, why: nothingBut(trap)},
		{name: "failed in the middle", body: "hello", early: true, then: trap, want: ok, status: 520, bytes: 5, why: partBut(trap)},
		{
			name: "failed in a long response", body: strings.Repeat("x", 3000), then: trap,
			want: ok, status: 520, bytes: 3000, why: partBut(trap),
		},
		{name: "client left", body: "hello", early: true, leave: true, want: ok, status: 499, bytes: 5},
		{
			name: "client left with the whole response", length: "5", body: "hello", early: true, leave: true,
			want: ok, status: 200, bytes: 5,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, logged := test.run(t)
			if test.want == "" && got != "" || !strings.HasPrefix(got, test.want) {
				t.Errorf("the client gets %q", got)
			}
			if logged.Status != test.status || logged.Bytes != test.bytes || logged.Error != test.why {
				t.Errorf("the log says %d, %d bytes, %q", logged.Status, logged.Bytes, logged.Error)
			}
		})
	}
}

type outcomeTest struct {
	name         string
	length, body string // of the guest's response
	early        bool   // the client gets the body before the guest ends
	leave        bool   // and then leaves
	then         error

	want   string // how the response begins
	status int    // in the access log, like the others
	bytes  int64
	why    string
}

// run sends a request, and returns what the client got and what the access log says.
func (test outcomeTest) run(t *testing.T) (got string, logged entry) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	arrived := make(chan struct{})
	var log bytes.Buffer
	guest := func(w http.ResponseWriter, r *http.Request) error {
		if test.length != "" {
			w.Header().Set("Content-Length", test.length)
		}
		if test.body != "" {
			_, _ = io.WriteString(w, test.body)
		}
		if test.early {
			<-arrived
		}
		if test.leave {
			<-r.Context().Done()
			return context.Cause(r.Context())
		}
		return test.then
	}
	stop := listen(t, Config{AccessLog: &log, AccessFormat: "json", Guests: failing(guest)}, nil, ln)
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SetDeadline(time.Now().Add(maxPause / 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, "GET /a%20b?secret HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	for test.early && !strings.Contains(got, test.body) {
		some, err := in.ReadString(test.body[len(test.body)-1])
		if err != nil {
			t.Fatal(err)
		}
		got += some
	}
	close(arrived)
	if !test.leave {
		rest, err := io.ReadAll(in)
		if err != nil {
			t.Error(err)
		}
		got += string(rest)
	}
	_ = conn.Close()
	stop() // writes the log
	if err := json.Unmarshal(log.Bytes(), &logged); err != nil {
		t.Fatalf("the log is %q: %v", &log, err)
	}
	return got, logged
}

func nothingBut(err error) string { return "the client got no response: " + err.Error() }

func partBut(err error) string { return "the client got an incomplete response: " + err.Error() }

// A guest that is stopped can't write any more, which looks like a client that has left.
func TestStoppedGuestsAreNotTakenForClientsThatLeft(t *testing.T) {
	ln := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})} // without buffers, so writes wait
	var log bytes.Buffer
	begun := make(chan struct{})
	guest := func(w http.ResponseWriter, _ *http.Request) error {
		go func() {
			<-begun
			_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0)) // as package agent does
		}()
		for {
			if _, err := w.Write(make([]byte, 1<<20)); err != nil {
				return errors.New("its instance was stopped")
			}
		}
	}
	stop := listen(t, Config{AccessLog: &log, AccessFormat: "json", Guests: failing(guest)}, nil, ln)
	conn, err := ln.dial(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	close(begun)
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Log(err) // the server may reset the connection
	}
	stop()
	if !strings.Contains(log.String(), `"status":520`) || !strings.Contains(log.String(), "its instance was stopped") {
		t.Errorf("the log says %s", &log)
	}
}

func TestReasonsSayWhatTheNodeKnows(t *testing.T) {
	refused := errors.New("dial tcp 10.0.0.3:7401: connection refused")
	for _, test := range []struct {
		status int
		begun  bool
		err    error
		want   string
	}{
		{500, true, nil, "the guest's own response"},
		{503, true, fmt.Errorf("%w: %w", errUnsent, refused), "no instance could be reached: " + refused.Error()},
		{502, true, fmt.Errorf("%w: %w", errLost, io.EOF), "the node of the instance was lost: EOF"},
		{incomplete, true, fmt.Errorf("%w: x", errLost), "the client got an incomplete response: the guest or its node failed"},
		{incomplete, false, nil, "the client got no response"},
	} {
		if got := (&response{flushed: test.begun}).reason(test.status, test.err); got != test.want {
			t.Errorf("%d, %v: %q, want %q", test.status, test.err, got, test.want)
		}
	}
}
