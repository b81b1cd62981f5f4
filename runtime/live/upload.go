package live

import (
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"sync"
	"time"
)

const (
	// continueWithin is how long a body waits for status 100, as in curl. Not all servers send it.
	continueWithin = time.Second
	// acceptedPause is how long the end of a response waits for a body that doesn't move. Its client
	// may be waiting for that end.
	acceptedPause = 5 * time.Second
)

// expectsContinue reports whether a client waits for permission to send its body. Before a switch
// of protocols, the ingress has read the body.
func expectsContinue(r *http.Request) bool {
	return r.Header["Expect"] != nil && r.ContentLength != 0 && r.Header["Upgrade"] == nil
}

// upload sends a body to the guest while the response is read. For nil, its methods do nothing.
type upload struct {
	conn    *Conn
	request *http.Request
	timer   *time.Timer // calls start; may be nil
	decided sync.Once   // whether the body is sent
	running sync.WaitGroup
}

func (c *Conn) beginUpload(r *http.Request) *upload {
	u := &upload{conn: c, request: r}
	c.setSending(true)
	if expectsContinue(r) {
		u.timer = time.AfterFunc(continueWithin, u.start)
	} else {
		u.start()
	}
	return u
}

func (u *upload) start() {
	if u != nil {
		u.decided.Do(func() { u.running.Go(u.send) })
	}
}

// send sends the body. The guest may answer and close before its end.
func (u *upload) send() {
	defer u.conn.setSending(false)
	var err error
	if u.request.ContentLength > 0 {
		_, err = io.CopyN(u.conn, u.request.Body, u.request.ContentLength)
	} else {
		err = u.sendChunks()
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		u.conn.Close() // the guest must not take a part for the whole
	}
}

func (u *upload) sendChunks() error {
	chunks := httputil.NewChunkedWriter(u.conn)
	if _, err := io.Copy(chunks, u.request.Body); err != nil {
		return err
	}
	if err := chunks.Close(); err != nil {
		return err
	}
	if err := u.request.Trailer.Write(u.conn); err != nil {
		return err
	}
	_, err := io.WriteString(u.conn, "\r\n")
	return err
}

// answered is called with the final status. A client isn't asked for a body that the guest refuses.
func (u *upload) answered(status int) {
	switch {
	case u == nil:
	case status < http.StatusMultipleChoices:
		u.start()
	default:
		u.decided.Do(func() {
			_ = u.request.Body.Close() // it has no errors of its own
			u.conn.setSending(false)
		})
	}
}

// holdEnd returns the reader for the body of a response. A guest may accept a request first, and
// read it afterwards. The end of the response would discard the rest of the request, so it waits.
func (c *Conn) holdEnd(resp *http.Response, body io.Reader) io.Reader {
	c.guest.mu.Lock()
	delivered := c.deliveredLocked()
	c.guest.mu.Unlock()
	switch {
	case delivered || resp.StatusCode < http.StatusOK || resp.StatusCode >= http.StatusMultipleChoices:
		return body
	case resp.Body == http.NoBody:
		c.awaitDelivery(acceptedPause)
		return body
	}
	return lateEnd{body, c}
}

// lateEnd is the body of a response, whose last bytes wait for the upload on a connection.
type lateEnd struct {
	io.Reader

	conn *Conn
}

// Read implements [io.Reader].
func (l lateEnd) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	if errors.Is(err, io.EOF) {
		l.conn.awaitDelivery(acceptedPause)
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// end returns when the body is no longer read. The connection must be closed.
func (u *upload) end() {
	if u == nil {
		return
	}
	if u.timer != nil {
		u.timer.Stop()
	}
	u.decided.Do(func() {})
	_ = u.request.Body.Close() // ends a pending read
	u.running.Wait()
}
