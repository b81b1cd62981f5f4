package live

import (
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

// visit is a request in progress. The test plays the guest.
type visit struct {
	*httptest.ResponseRecorder

	ended chan error
}

func (visit) Accept() (io.ReadWriteCloser, error) { return nil, errors.ErrUnsupported }

func begin(t *testing.T, g *Guest, body io.Reader) visit {
	t.Helper()
	v := visit{httptest.NewRecorder(), make(chan error, 1)}
	go func() { v.ended <- g.Serve(t.Context(), v, httptest.NewRequest(http.MethodPost, "/", body)) }()
	synctest.Wait()
	return v
}

// accept returns the connection of the next event, or nil if there is none.
func accept(g *Guest) *Conn {
	synctest.Wait()
	event := make([]byte, eventSize)
	g.Take(event)
	return g.Conn(binary.LittleEndian.Uint32(event[4:]))
}

// answer reads what has arrived, and sends a response.
func answer(t *testing.T, c *Conn, response string) (request string) {
	t.Helper()
	b := make([]byte, window)
	n, unread := c.Receive(b)
	if _, err := c.Send([]byte(response)); err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	return string(b[:n])
}

const empty = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

func TestRequestIsRepeatedOnlyIfTheGuestHasReadNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		first, kept := begin(t, g, nil), accept(g)
		answer(t, kept, "HTTP/1.1 103 Early Hints\r\n\r\n"+empty)
		if err := <-first.ended; err != nil {
			t.Fatal(err)
		}
		second := begin(t, g, strings.NewReader("order"))
		kept.Shut(true) // as after an IdleTimeout
		kept = accept(g)
		if got := answer(t, kept, empty); !strings.HasSuffix(got, "\r\n\r\norder") || <-second.ended != nil {
			t.Errorf("the new connection got %q", got)
		}
		seen, unseen := begin(t, g, nil), begin(t, g, nil)
		answer(t, kept, "")
		g.Close()
		if a, b := <-seen.ended, <-unseen.ended; a == nil || errors.Is(a, ErrUnseen) || !errors.Is(b, ErrUnseen) {
			t.Errorf("after the guest's end, the requests got %v and %v", a, b)
		}
	})
}

func TestSurplusResponseReachesNoOtherRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		first := begin(t, g, nil)
		answer(t, accept(g), empty+empty)
		if err := <-first.ended; err != nil {
			t.Fatal(err)
		}
		if second := begin(t, g, nil); len(second.ended) > 0 || accept(g) == nil {
			t.Error("the second request has no connection of its own")
		}
	})
}

func TestIncompleteBodyHasNoEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		v := begin(t, g, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)))
		if got := string(accept(g).in); !strings.HasSuffix(got, "half\r\n") || <-v.ended == nil {
			t.Errorf("the guest gets %q", got)
		}
	})
}

func TestGuestCannotFillTheMemoryOfItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		v, c := begin(t, g, strings.NewReader(strings.Repeat("x", 100*window))), accept(g)
		g.Probe()
		if len(c.in) > 2*window || g.Responds() {
			t.Errorf("%d bytes wait for a guest that does nothing, and %d events", len(c.in), g.Waiting())
		}
		for sent := 0; len(v.ended) == 0; synctest.Wait() { // an endless header
			n, _ := c.Send(make([]byte, 2*window))
			if sent += n; n > window || sent > 2*maxHead {
				t.Fatalf("the node has taken %d bytes", sent)
			}
		}
	})
}
