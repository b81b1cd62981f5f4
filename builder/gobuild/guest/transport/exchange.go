package transport

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

var buffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// exchange passes one request to the node, and its response to the transport. It returns [io.EOF]
// if the connection ends with that. The errors of writing show in Flush.
func (c *conn) exchange(from *bufio.Reader, to *bufio.Writer) error {
	r, err := http.ReadRequest(from)
	if err != nil {
		return err
	}
	body := &upload{Reader: r.Body, complete: r.Body == http.NoBody}
	if !body.complete {
		r.Body = io.NopCloser(body)                                    // Close would read the rest
		if strings.EqualFold(r.Header.Get("Expect"), "100-continue") { // the node waits for the server's
			if _, err := io.WriteString(c.far, "HTTP/1.1 100 Continue\r\n\r\n"); err != nil {
				return err
			}
		}
	}
	c.address(r)
	resp, err := provider.RoundTrip(r.WithContext(c.life))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	last := r.Close || !body.complete || resp.Header.Get("Connection") == "close"
	if last {
		resp.Header.Set("Connection", "close")
	}
	if err := respond(to, resp); err != nil || !last {
		return err
	}
	return io.EOF
}

// address turns a request that a server would get into one for the node.
func (c *conn) address(r *http.Request) {
	r.URL.Scheme, r.URL.Host = c.server.Scheme, c.server.Host
	if usual := map[string]string{"http": ":80", "https": ":443"}[r.URL.Scheme]; r.Host+usual == r.URL.Host {
		r.URL.Host = r.Host
	}
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Content-Length"} {
		delete(r.Header, name)
	}
	if r.Header[connField] = c.number; r.Close && c.number != nil {
		r.Header.Set("Connection", "close")
	}
	r.Header.Set("User-Agent", r.UserAgent()) // or else the node sets its own
	if c.http2 && r.UserAgent() == "Go-http-client/1.1" {
		r.Header.Set("User-Agent", "Go-http-client/2.0")
	}
}

// respond writes a response. Unlike [http.Response.Write], it passes each part on at once, and also
// trailers that weren't announced.
func respond(to *bufio.Writer, resp *http.Response) error {
	empty := resp.Request.Method == http.MethodHead || resp.StatusCode == http.StatusNoContent ||
		resp.StatusCode == http.StatusNotModified
	trailers := resp.Header["Trailer"] != nil || strings.HasPrefix(resp.Header.Get("Content-Type"), "application/grpc")
	chunked := !empty && (resp.ContentLength < 0 || trailers)
	if delete(resp.Header, "Transfer-Encoding"); chunked {
		resp.Header.Set("Transfer-Encoding", "chunked")
	}
	fmt.Fprintf(to, "HTTP/1.1 %s\r\n", cmp.Or(resp.Header.Get(statusField), resp.Status))
	delete(resp.Header, statusField)
	if err := writeFields(to, resp.Header); err != nil || empty {
		return err
	}
	buffer := buffers.Get().(*[32 << 10]byte)
	defer buffers.Put(buffer)
	for left := resp.ContentLength; chunked || left > 0; {
		n, err := resp.Body.Read(buffer[:]) // it returns bytes or an error
		switch left -= int64(n); {
		case chunked && errors.Is(err, io.EOF):
			fmt.Fprint(to, "0\r\n")
			return writeFields(to, resp.Trailer)
		case err != nil:
			return err
		case chunked:
			fmt.Fprintf(to, "%x\r\n%s\r\n", n, buffer[:n])
		default:
			_, err = to.Write(buffer[:n])
		}
		if err = cmp.Or(err, to.Flush()); err != nil {
			return err
		}
	}
	return nil
}

func writeFields(to *bufio.Writer, h http.Header) error {
	err := h.Write(to)
	fmt.Fprint(to, "\r\n")
	return cmp.Or(err, to.Flush())
}

// upload is the body of a request. A server may answer before its end.
type upload struct {
	io.Reader

	complete bool
}

// Read implements [io.Reader].
func (u *upload) Read(b []byte) (int, error) {
	n, err := u.Reader.Read(b)
	u.complete = errors.Is(err, io.EOF)
	return n, err
}
