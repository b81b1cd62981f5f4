package live

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// visitor is a request in progress whose client can leave.
type visitor struct {
	visit

	leave, abort func()
	informed     []int
}

func (v *visitor) Inform(status int, _ http.Header) { v.informed = append(v.informed, status) }

func (v *visitor) Outlast(wait func() bool) {
	if wait() {
		v.abort()
	}
}

func visitWith(t *testing.T, g *Guest, r *http.Request) *visitor {
	t.Helper()
	ctx, abort := context.WithCancel(t.Context())
	ofClient, leave := context.WithCancel(t.Context())
	v := &visitor{visit: visit{httptest.NewRecorder(), make(chan error, 1)}, leave: leave, abort: abort}
	go func() { v.ended <- g.Serve(ctx, v, r.WithContext(ofClient)) }()
	synctest.Wait()
	return v
}

func post(size int) *http.Request {
	return httptest.NewRequest(http.MethodPost, "/", strings.NewReader(strings.Repeat("x", size)))
}

// receive returns what has arrived, and whether the stream has ended.
func receive(c *Conn) (got string, ended bool) {
	b := make([]byte, window)
	for {
		synctest.Wait()
		n, err := c.Receive(b)
		if n == 0 {
			return got, err == nil
		}
		got += string(b[:n])
	}
}

func bodyOf(request string) string {
	_, body, _ := strings.Cut(request, "\r\n\r\n")
	return body
}

// Closing the connection discarded what the guest had not read.
func TestGuestGetsTheWholeRequestOfAClientThatHasLeft(t *testing.T) {
	for _, size := range []int{2 * lastBytes, 5 * window} {
		synctest.Test(t, func(t *testing.T) {
			g := New()
			v, c := visitWith(t, g, post(size)), accept(g)
			v.leave()
			time.Sleep(unreadFor / 2)
			if got, ended := receive(c); len(bodyOf(got)) != size || !ended {
				t.Errorf("the guest gets %d of %d bytes, and their end: %t", len(bodyOf(got)), size, ended)
			}
			answer(t, c, "HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n")
			if err := <-v.ended; err != nil || v.Code != http.StatusCreated || len(g.idle) > 0 {
				t.Errorf("a client that still listens gets %d, %v; %d connections are kept", v.Code, err, len(g.idle))
			}
		})
	}
}

// A client may leave while the node still passes its body on.
func TestStreamEndsOnlyAfterTheBodyOfAClientThatHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		rest, sender := io.Pipe()
		v := visitWith(t, g, httptest.NewRequest(http.MethodPost, "/", io.MultiReader(strings.NewReader("first"), rest)))
		c := accept(g)
		v.leave()
		if got, ended := receive(c); !strings.Contains(got, "first") || ended {
			t.Errorf("the guest gets %q, and its end: %t", got, ended)
		}
		_ = sender.Close() // it never fails
		if got, ended := receive(c); !strings.HasSuffix(got, "0\r\n\r\n") || !ended {
			t.Errorf("the guest then gets %q, and its end: %t", got, ended)
		}
		if err := <-v.ended; err == nil {
			t.Error("a request without a response has succeeded")
		}
	})
}

// Otherwise a guest that writes before it reads would wait for room, and never get the request.
func TestWritesFailOnceAClientTakesNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		v, c := visitWith(t, g, post(5*window)), accept(g)
		v.leave()
		synctest.Wait()
		go c.deliverRest()
		synctest.Wait()
		if _, err := c.Send([]byte(empty)); !errors.Is(err, ErrClosed) {
			t.Errorf("a write returns %v", err)
		}
		if got, _ := receive(c); len(bodyOf(got)) != 5*window {
			t.Errorf("the guest gets %d bytes", len(bodyOf(got)))
		}
		if err := <-v.ended; err == nil {
			t.Error("a request without a response has succeeded")
		}
	})
}

func TestClientThatHasLeftHoldsNothingForLong(t *testing.T) {
	for size, within := range map[int]time.Duration{0: linger, 5 * window: unreadFor + linger} {
		synctest.Test(t, func(t *testing.T) {
			g := New()
			v, c, began := visitWith(t, g, post(size)), accept(g), time.Now()
			v.leave()
			if err := <-v.ended; err == nil || errors.Is(err, ErrUnseen) || time.Since(began) != within || len(c.in) > lastBytes {
				t.Errorf("after %s: %v, and %d bytes are kept", time.Since(began), err, len(c.in))
			}
		})
	}
}

func TestNodeCanEndTheRequestOfAClientThatHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, began := visitWith(t, New(), post(5*window)), time.Now()
		v.leave()
		synctest.Wait()
		v.abort()
		if err := <-v.ended; err == nil || time.Since(began) > 0 {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}

func TestRequestOfAClientThatHasLeftOutlastsAnIdleConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		first, kept := visitWith(t, g, post(0)), accept(g)
		answer(t, kept, "HTTP/1.1 103 Early Hints\r\n\r\n"+empty)
		if err := <-first.ended; err != nil || len(first.informed) != 1 {
			t.Fatal(err, first.informed)
		}
		second := visitWith(t, g, post(2*lastBytes))
		second.leave()
		synctest.Wait()
		kept.Shut(true)
		if got, _ := receive(accept(g)); len(bodyOf(got)) != 2*lastBytes {
			t.Errorf("the new connection gets %d bytes", len(bodyOf(got)))
		}
		if err := <-second.ended; err == nil {
			t.Error("a request without a response has succeeded")
		}
	})
}

func TestGuestMayAcceptARequestBeforeItReadsIt(t *testing.T) {
	for _, response := range []string{empty, "HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok"} {
		for _, size := range []int{2 * lastBytes, 5 * window} {
			synctest.Test(t, func(t *testing.T) {
				g := New()
				v, c := visitWith(t, g, post(size)), accept(g)
				if _, err := c.Send([]byte(response)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				g.takeIdle("192.0.2.1") // as the next request of that client does
				if got, _ := receive(c); len(bodyOf(got)) != size || <-v.ended != nil {
					t.Errorf("the guest gets %d of %d bytes", len(bodyOf(got)), size)
				}
			})
		}
	}
}

func TestBodyWaitsForPermission(t *testing.T) {
	for _, test := range []struct {
		response, body string
		after          time.Duration
	}{
		{"HTTP/1.1 100 Continue\r\n\r\n", "xx", 0},
		{"", "", continueWithin / 2},
		{"", "xx", continueWithin},
		{"HTTP/1.1 413 Too Large\r\nContent-Length: 1\r\n\r\n", "", 2 * continueWithin},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, r := New(), post(2)
			r.Header.Set("Expect", "100-continue")
			v, c := visitWith(t, g, r), accept(g)
			head := answer(t, c, test.response)
			time.Sleep(test.after)
			if got, _ := receive(c); got != test.body || !strings.HasSuffix(head, "Expect: 100-continue\r\n\r\n") {
				t.Errorf("%s after %q, the guest has %q and %q", test.after, test.response, head, got)
			}
			v.abort()
			if err := <-v.ended; err == nil {
				t.Error("an aborted request has succeeded")
			}
		})
	}
}

func TestGuestGetsTrailers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := New(), httptest.NewRequest(http.MethodPost, "/", io.MultiReader(strings.NewReader("a")))
		r.Trailer = http.Header{"X-Sum": {"1"}}
		v := visitWith(t, g, r)
		got := answer(t, accept(g), empty)
		if !strings.Contains(got, "Trailer: X-Sum\r\n") || !strings.HasSuffix(got, "0\r\nX-Sum: 1\r\n\r\n") || <-v.ended != nil {
			t.Errorf("the guest gets %q", got)
		}
	})
}
