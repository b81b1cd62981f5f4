//go:build all

package conversations

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
)

// http1 is a wire for HTTP/1.1, which sends each byte as it is given.
type http1 struct {
	conn net.Conn
	from *bufio.Reader

	method  chan string // of the request, for the reader
	request *http.Request
	chunked bool
	sentAll bool
	closing bool // the server has announced it
}

func newHTTP1(conn net.Conn, from io.Reader) *http1 {
	return &http1{conn: conn, from: bufio.NewReader(from), method: make(chan string, 1)}
}

func lines(fields []field) string {
	var all strings.Builder
	for _, f := range fields {
		all.WriteString(f.name + ": " + f.value + "\r\n")
	}
	return all.String() + "\r\n"
}

func (w *http1) sendHead(method, target, host string, header []field, hasBody bool) error {
	w.method <- method
	w.chunked, w.sentAll = slices.Contains(header, field{"Transfer-Encoding", "chunked"}), !hasBody
	_, err := fmt.Fprintf(w.conn, "%s %s HTTP/1.1\r\nHost: %s\r\n%s", method, target, host, lines(header))
	return err
}

func (w *http1) sendPiece(p []byte) error {
	if w.chunked {
		p = fmt.Appendf(nil, "%x\r\n%s\r\n", len(p), p)
	}
	_, err := w.conn.Write(p)
	return err
}

func (w *http1) sendEnd(trailers []field) (err error) {
	if w.chunked {
		_, err = io.WriteString(w.conn, "0\r\n"+lines(trailers))
	}
	w.sentAll = err == nil
	return err
}

func (w *http1) readHead() (*http.Response, error) {
	if w.request == nil {
		w.request = &http.Request{Method: <-w.method}
	}
	resp, err := http.ReadResponse(w.from, w.request)
	if err != nil {
		return nil, err
	}
	if w.closing = resp.Close; resp.StatusCode == http.StatusSwitchingProtocols {
		resp.Body = io.NopCloser(w.from)
	}
	return resp, nil
}

func (w *http1) leave() { _ = w.conn.Close() }

// checkNext sends another request on the connection, if that is allowed. It must get its own
// response: no byte of the conversation may be left over on either side of a node.
func (w *http1) checkNext(host string, got outcome) {
	if w.closing || !w.sentAll {
		return
	}
	token := w.conn.LocalAddr().String()
	_, err := fmt.Fprintf(w.conn, "GET / HTTP/1.1\r\nHost: %s\r\nX-Ping: %s\r\n\r\n", host, token)
	var resp *http.Response
	if err == nil {
		resp, err = http.ReadResponse(w.from, nil)
	}
	if err != nil {
		got["client next request"] = failure(err)
		return
	}
	defer resp.Body.Close()
	if resp.Header.Get("X-Ping") != token {
		got["client next request"] = "another response: " + resp.Status
	}
}
