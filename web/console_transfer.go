package web

import (
	"errors"
	"io"
	"net/http"
	"time"
)

// transferPatience is how long a browser may pause an upload or a download.
const transferPatience = 10 * time.Minute

// transfer reads a request and writes its answer. It has no deadline, but fails if the browser
// pauses for too long.
type transfer struct {
	body io.ReadCloser
	w    http.ResponseWriter
}

// setDeadline sets both deadlines of the connection. The zero time removes them.
func (t transfer) setDeadline(at time.Time) error {
	control := http.NewResponseController(t.w)
	return errors.Join(control.SetReadDeadline(at), control.SetWriteDeadline(at))
}

func (t transfer) Read(b []byte) (int, error) { return t.pass(t.body.Read, b) }

func (t transfer) Write(b []byte) (int, error) { return t.pass(t.w.Write, b) }

func (t transfer) Close() error { return t.body.Close() }

func (t transfer) pass(move func([]byte) (int, error), b []byte) (int, error) {
	if err := t.setDeadline(time.Now().Add(transferPatience)); err != nil {
		return 0, err
	}
	n, err := move(b)
	if failed := t.setDeadline(time.Time{}); err == nil {
		err = failed
	}
	return n, err
}
