//go:build all

package conversations

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// patience ends conversations that hang.
const patience = time.Minute

// outcome has what the server saw and what the client got, by aspects such as "server body".
type outcome map[string]string

// addFields adds a header. Neither the case nor the order of names counts.
func (o outcome) addFields(aspect string, h http.Header) {
	for name, values := range h {
		if len(values) > 0 {
			o[aspect+" "+strings.ToLower(name)] = fmt.Sprintf("%q", values)
		}
	}
}

// wire is a client's connection. One goroutine may send while another one reads.
type wire interface {
	sendHead(method, target, host string, header []field, hasBody bool) error
	sendPiece([]byte) error
	sendEnd(trailers []field) error
	// readHead returns the next response, which may be informational.
	readHead() (*http.Response, error)
	// leave ends the conversation, once all that was sent is on its way.
	leave()
}

// way is a way to a server.
type way struct {
	name, addr string
	h2         bool
}

// client has one conversation.
type client struct {
	*conversation

	id   string
	way  way
	conn *net.TCPConn
	wire wire

	continued, responding chan struct{} // closed after status 100, and after the final head
	got                   outcome
}

// talk has a conversation, and returns what the client got. begun waits until the server has the
// request.
func talk(c *conversation, w way, id string, begun func()) (outcome, error) {
	dialed, err := net.Dial("tcp", w.addr)
	if err != nil {
		return nil, err
	}
	defer dialed.Close()
	cl := &client{
		conversation: c, id: id, way: w, conn: dialed.(*net.TCPConn), got: outcome{},
		continued: make(chan struct{}), responding: make(chan struct{}),
	}
	if err := cl.open(); err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	reading.Go(cl.read)
	cl.send()
	switch c.leaves {
	case inRequest:
		begun()
		cl.wire.leave()
	case afterRequest:
		cl.wire.leave()
	case inResponse:
		<-cl.responding
		cl.wire.leave()
	case halfCloses:
		if !w.h2 {
			_ = cl.conn.CloseWrite() // the server may have closed already
		}
	case stays:
	}
	reading.Wait()
	if c.leaves != stays && c.leaves != halfCloses {
		return outcome{}, nil
	}
	if one, ok := cl.wire.(*http1); ok && c.leaves == stays && !c.upgrades && cl.got["client failure"] == "" {
		one.checkNext(c.host(), cl.got)
	}
	return cl.got, nil
}

func (c *conversation) host() string { return c.server + ".test" }

func (cl *client) open() error {
	var from io.Reader = patient{cl.conn}
	if cl.readsSlowly {
		if err := cl.conn.SetReadBuffer(128 << 10); err != nil {
			return err
		}
		from = slowReader{from, time.Now().Add(maxPause * 3 / 2)}
	}
	if !cl.way.h2 {
		cl.wire = newHTTP1(cl.conn, from)
		return nil
	}
	var err error
	cl.wire, err = newHTTP2(cl.conn, from, cl.window, cl.resets)
	return err
}

// patient is a connection that fails if nothing arrives for a long time.
type patient struct{ net.Conn }

func (c patient) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// slowReader reads at most 100 kB a second until a time. That frees too little of the server's
// buffer to end a blocked write within maxPause.
type slowReader struct {
	io.Reader

	until time.Time
}

func (s slowReader) Read(p []byte) (int, error) {
	if time.Now().Before(s.until) {
		p = p[:min(len(p), 4<<10)]
		time.Sleep(time.Duration(len(p)) * 10 * time.Microsecond)
	}
	return s.Reader.Read(p)
}

func (cl *client) fullHeader() []field {
	header := slices.Concat(cl.header, []field{{"X-Id", cl.id}, {"X-Script", strings.Join(cl.script, " ")}})
	switch {
	case cl.upgrades:
		return append(header, field{"Connection", "Upgrade"}, field{"Upgrade", "echo"})
	case cl.chunked:
		header = append(header, field{"Transfer-Encoding", "chunked"})
	case cl.pieces != nil:
		header = append(header, field{"Content-Length", strconv.Itoa(cl.bodySize())})
	}
	if cl.trailers != nil {
		var names []string
		for _, f := range cl.trailers {
			names = append(names, f.name)
		}
		header = append(header, field{"Trailer", strings.Join(slices.Sorted(slices.Values(names)), ", ")})
	}
	if cl.expects {
		header = append(header, field{"Expect", "100-continue"})
	}
	return header
}

// send sends the request. It ends at the first error, which shows in what either side gets.
func (cl *client) send() {
	if cl.wire.sendHead(cl.method, cl.target, cl.host(), cl.fullHeader(), cl.pieces != nil) != nil || cl.pieces == nil {
		return
	}
	if cl.upgrades {
		<-cl.responding
	}
	if cl.expects {
		select {
		case <-cl.continued:
		case <-cl.responding:
		}
		select {
		case <-cl.continued:
		default:
			return
		}
	}
	rest := content(cl.bodySize())
	for n, size := range cl.pieces {
		if cl.leaves == inRequest && n == len(cl.pieces)-1 {
			return
		}
		if cl.duplex && n == 1 {
			<-cl.responding
		}
		time.Sleep(cl.pause)
		if cl.wire.sendPiece(rest[:size]) != nil {
			return
		}
		rest = rest[size:]
	}
	_ = cl.wire.sendEnd(cl.trailers)
}

// read reads all responses. Nothing else counts if the last one is incomplete, because a failure
// may overtake any part of it.
func (cl *client) read() {
	resp, err := cl.readFinalHead()
	close(cl.responding)
	if err != nil {
		cl.got = outcome{"client failure": failure(err)}
		return
	}
	defer resp.Body.Close()
	cl.got["client status"] = strconv.Itoa(resp.StatusCode)
	cl.got.addFields("client header", resp.Header)
	if len(resp.Trailer) > 0 {
		cl.got["client header trailer"] = fmt.Sprintf("%q", slices.Sorted(maps.Keys(resp.Trailer)))
	}
	sum := sha256.New()
	size, err := io.Copy(sum, resp.Body)
	if err != nil {
		cl.got = outcome{"client failure": failure(err)}
		return
	}
	cl.got["client body"] = fmt.Sprintf("%d bytes %.4x", size, sum.Sum(nil))
	cl.got.addFields("client trailer", resp.Trailer)
}

func (cl *client) readFinalHead() (*http.Response, error) {
	for {
		resp, err := cl.wire.readHead()
		switch {
		case err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols:
			return resp, err
		case resp.StatusCode == http.StatusContinue:
			if cl.got["client continued"] += "yes"; cl.got["client continued"] == "yes" {
				close(cl.continued)
			}
		default:
			cl.got["client informed"] += fmt.Sprint(resp.StatusCode, resp.Header)
		}
	}
}

func failure(err error) string {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "hangs"
	}
	return "incomplete"
}
