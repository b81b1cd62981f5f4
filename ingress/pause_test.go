package ingress

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// inMemory returns a client that speaks one version of HTTP with an instance, in simulated time.
func inMemory(t *testing.T, major int, answer guests, wrap func(net.Conn) net.Conn) *http.Client {
	t.Helper()
	client := serve(t, Config{}, answer)
	transport := client.Transport.(*http.Transport)
	if major == 2 {
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}
	}
	if dial := transport.DialContext; wrap != nil {
		transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			return wrap(conn), err
		}
	}
	return client
}

// The deadline for writes reset an event stream that had nothing to say for a minute.
func TestQuietStreamLastsWithHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := inMemory(t, 2, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "first ")
			time.Sleep(5 * maxPause)
			_, _ = io.WriteString(w, "second")
		}, nil)
		resp, err := client.Get("http://x/")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "first second" || resp.ProtoMajor != 2 {
			t.Errorf("%s: %q, %v", resp.Proto, body, err)
		}
	})
}

// With HTTP/2, the deadline of a read passed while the guest was busy.
func TestGuestMayPauseInABodyWithHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := inMemory(t, 2, func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(5 * maxPause)
			if n, err := io.Copy(io.Discard, r.Body); err != nil || n != 4<<20 {
				t.Errorf("the guest has read %d bytes: %v", n, err)
			}
		}, nil)
		resp, err := client.Post("http://x/", "", io.LimitReader(zeroes{}, 4<<20))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
	})
}

// With HTTP/2, a read that succeeds clears the deadline, which would undo the Close.
func TestClosedBodyIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := inMemory(t, 2, func(_ http.ResponseWriter, r *http.Request) {
			synctest.Wait() // until a part of the body has arrived
			_ = r.Body.Close()
			if n, err := r.Body.Read(make([]byte, 1)); n > 0 || !errors.Is(err, errStopped) {
				t.Errorf("a read returns %d bytes and %v", n, err)
			}
		}, nil)
		resp, err := client.Post("http://x/", "", io.LimitReader(zeroes{}, 4<<20))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
	})
}

// After early hints, the server of HTTP/2 doesn't answer Expect.
func TestHintsDoNotReplaceStatus100(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := inMemory(t, 2, func(w http.ResponseWriter, _ *http.Request) {
			w.(*response).Inform(http.StatusEarlyHints, http.Header{})
		}, nil)
		var got []int
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			Got1xxResponse: func(status int, _ textproto.MIMEHeader) error { got = append(got, status); return nil },
		})
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://x/", io.LimitReader(zeroes{}, 4<<20))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(r)
		if err != nil || resp.Body.Close() != nil || !slices.Equal(got, []int{http.StatusContinue, http.StatusEarlyHints}) {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

// After the response, the server waited for the rest of the body without a deadline.
func TestUnreadBodyDoesNotHoldAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := serve(t, Config{}, func(http.ResponseWriter, *http.Request) {})
		conn, err := client.Transport.(*http.Transport).DialContext(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(maxPause))
		_, _ = io.WriteString(conn, "CONNECT x:1 HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n")
		if got, err := io.ReadAll(conn); err != nil {
			t.Errorf("after %q: %v", got, err)
		}
	})
}

// withLimit shortens maxPause for a test that doesn't run beside others. Simulated time stands
// still while a goroutine waits for a mutex, as a flush does behind a blocked write.
func withLimit(t *testing.T, pause time.Duration) {
	t.Helper()
	usual := maxPause
	t.Cleanup(func() { maxPause = usual })
	maxPause = pause
}

// frozen is a connection from which nothing is read after its first bytes, until it is thawed.
type frozen struct {
	net.Conn

	left   int
	thawed <-chan struct{}
}

func (f *frozen) Read(p []byte) (int, error) {
	if f.left <= 0 {
		<-f.thawed
	}
	n, err := f.Conn.Read(p)
	f.left -= n
	return n, err
}

func TestClientThatTakesNothingIsCutOff(t *testing.T) {
	withLimit(t, 100*time.Millisecond)
	for _, test := range []struct {
		name    string
		major   int
		freezes bool
	}{{"HTTP/1.1", 1, false}, {"a stream of HTTP/2", 2, false}, {"a connection of HTTP/2", 2, true}} {
		t.Run(test.name, func(t *testing.T) {
			ended, thawed := make(chan error, 1), make(chan struct{})
			defer close(thawed)
			var wrap func(net.Conn) net.Conn
			if test.freezes {
				wrap = func(conn net.Conn) net.Conn { return &frozen{conn, 8 << 10, thawed} }
			}
			client := inMemory(t, test.major, func(w http.ResponseWriter, _ *http.Request) {
				_, err := w.Write(make([]byte, 1<<20))
				ended <- err
			}, wrap)
			resp, err := client.Get("http://x/")
			if err != nil {
				t.Fatal(err)
			}
			select {
			case err := <-ended:
				if err == nil {
					t.Error("the whole response was written")
				}
			case <-time.After(time.Minute):
				t.Error("the guest is still writing")
			}
			t.Cleanup(func() { _ = resp.Body.Close() })
		})
	}
}
