package live

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// slowVolume takes a second for each wait.
type slowVolume struct {
	open, closed, sqlite atomic.Uint64
	failure              error
}

func (v *slowVolume) Unstored() capability.Unstored {
	closed, sqlite := v.closed.Load(), v.sqlite.Load()
	return capability.Unstored{Any: max(v.open.Load(), closed, sqlite), Finished: closed, SQLite: sqlite}
}

func (v *slowVolume) AwaitStored(ctx context.Context, _ uint64) error {
	select {
	case <-time.After(time.Second):
		return v.failure
	case <-ctx.Done():
		return ctx.Err()
	}
}

// slowCommits take a second for each wait.
type slowCommits struct {
	slowVolume

	streams atomic.Int64
}

func (c *slowCommits) Unstored() uint64 { return c.closed.Load() }

func (c *slowCommits) AwaitStored(ctx context.Context, upTo uint64, stream bool) error {
	if stream {
		c.streams.Add(1)
	}
	return c.slowVolume.AwaitStored(ctx, upTo)
}

// watcher is a client that counts all that it is told.
type watcher struct {
	*io.PipeReader

	told atomic.Int64
}

func (w *watcher) Header() http.Header { return http.Header{} }
func (w *watcher) WriteHeader(int)     { w.told.Add(1) }

func (w *watcher) Write(b []byte) (int, error) {
	w.told.Add(int64(len(b)))
	return len(b), nil
}

func (w *watcher) Accept() (io.ReadWriteCloser, error) {
	w.told.Add(1)
	w.PipeReader, _ = io.Pipe()
	return w, nil
}

func gated(life context.Context) (*Guest, *slowVolume) {
	g, v := New(), &slowVolume{}
	g.Gate = capability.NewGate(life)
	g.Gate.Changes = v
	return g, v
}

func watch(t *testing.T, g *Guest, method string) (*watcher, *Conn) {
	t.Helper()
	w := &watcher{}
	go func() {
		if g.Serve(t.Context(), w, httptest.NewRequest(method, "/", nil)) == nil {
			w.told.Add(1)
		}
	}()
	return w, accept(g)
}

func send(t *testing.T, c *Conn, text string) {
	t.Helper()
	for b := []byte(text); len(b) > 0; synctest.Wait() {
		n, err := c.Send(b)
		if err != nil {
			t.Fatal(err)
		}
		b = b[n:]
	}
}

func TestEveryExitToAClientWaitsAtTheGate(t *testing.T) {
	const ok, upgrade = "HTTP/1.1 200 OK\r\n", "HTTP/1.1 101 Switching Protocols\r\n\r\n"
	long := "\r\n" + strings.Repeat("x", window)
	sized := fmt.Sprintf("%sContent-Length: %d\r\n%s", ok, window+1, long)
	for _, exit := range []struct {
		name, method, before, next string // without next, the guest closes the connection
		ignores                    string // the causes for which it doesn't wait
	}{
		{"head", "GET", "", empty, "open file"},
		{"head for a writer", "DELETE", "", empty, ""},
		{"short body", "GET", ok + "Content-Length: 2\r\n\r\n", "ok", "open file"},
		{"start of a body", "GET", ok + "\r\n", "saved", "open file"},
		{"progress", "POST", ok + "\r\n", "saved", ""},
		{"late progress", "POST", ok + long, "saved", ""},
		{"end of a connection", "GET", ok + long, "", "open file"},
		{"last byte", "POST", sized, "x", ""},
		{"event", "GET", ok + "Content-Type: text/event-stream\r\n" + long, "data", "open file"},
		{"upgrade", "GET", "", upgrade, "open file"},
		{"frame", "GET", upgrade + long, "frame", ""},
		{"middle of a long body", "GET", ok + long, "x", "open file, closed file"},
		{"middle of a download", "POST", sized[:len(sized)-1], "x", "open file, closed file, own SQLite"},
		{"end of a download", "GET", sized, "x", "open file, closed file"},
	} {
		for _, cause := range []string{"lease", "open file", "closed file", "own SQLite", "early commit"} {
			t.Run(exit.name+"/"+cause, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g, v := gated(t.Context())
					commits := &slowCommits{}
					g.Gate.Commits = commits
					w, c := watch(t, g, exit.method)
					send(t, c, exit.before)
					before := w.told.Load()
					switch cause {
					case "lease":
						g.Gate.OpenUntil(time.Now())
					case "open file":
						v.open.Add(1)
					case "closed file":
						v.closed.Add(1)
					case "own SQLite":
						v.sqlite.Add(1)
					default:
						commits.closed.Add(1)
					}
					send(t, c, exit.next)
					if exit.next == "" {
						c.Shut(true)
					}
					synctest.Wait()
					if waits := w.told.Load() == before; waits == strings.Contains(exit.ignores, cause) {
						t.Errorf("it waits: %t", waits)
					}
					g.Gate.OpenUntil(time.Now().Add(time.Hour))
					time.Sleep(time.Minute)
					if w.told.Load() == before {
						t.Error("it never leaves")
					}
				})
			})
		}
	}
}

func TestOnlyLongBodiesCountAsStreams(t *testing.T) {
	for size, want := range map[int]bool{window / 2: false, window: true} {
		synctest.Test(t, func(t *testing.T) {
			g, _ := gated(t.Context())
			commits := &slowCommits{}
			g.Gate.Commits = commits
			_, c := watch(t, g, "GET")
			send(t, c, "HTTP/1.1 200 OK\r\n\r\n")
			commits.closed.Add(1)
			send(t, c, strings.Repeat("x", size))
			time.Sleep(time.Minute)
			if got := commits.streams.Load() > 0; got != want {
				t.Errorf("a body of %d bytes is a stream: %t", size, got)
			}
		})
	}
}

func TestHealthCheckWaitsForNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := gated(t.Context())
		commits := &slowCommits{}
		commits.failure = errors.New("as ordered")
		commits.closed.Add(1)
		g.Gate.Commits = commits
		ended, check := make(chan error), httptest.NewRequest(http.MethodGet, "/", nil)
		go func() { ended <- g.Serve(AsCheck(t.Context()), &watcher{}, check) }()
		answer(t, accept(g), empty)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestFailedUploadAndItsRetryGetNoSuccessWhileReadersGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, v := gated(t.Context())
		v.failure = errors.New("as ordered")
		v.closed.Add(1)
		for _, method := range []string{"PUT", "PUT", "GET", "OPTIONS"} {
			w, c := watch(t, g, method)
			answer(t, c, empty)
			c.Shut(true)
			time.Sleep(time.Minute)
			if answered := w.told.Load() > 0; answered != (method != "PUT") {
				t.Errorf("%s is answered: %t", method, answered)
			}
		}
	})
}

func TestReaderSeesNoCommitThatIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, v := gated(t.Context())
		v.failure = errors.New("as ordered")
		v.sqlite.Add(1)
		for _, method := range []string{"POST", "GET"} {
			w, c := watch(t, g, method)
			answer(t, c, empty)
			c.Shut(true)
			time.Sleep(time.Minute)
			if w.told.Load() > 0 {
				t.Errorf("%s is answered", method)
			}
		}
	})
}

func TestLastResponseLeavesOnlyWithTheLease(t *testing.T) {
	for lease, want := range map[time.Duration]error{time.Hour: nil, time.Millisecond: capability.ErrWithheld} {
		synctest.Test(t, func(t *testing.T) {
			life, kill := context.WithCancel(t.Context())
			g, v := gated(life)
			g.Gate.OpenUntil(time.Now().Add(lease))
			upload := begin(t, g, nil)
			v.closed.Add(1)
			answer(t, accept(g), empty)
			kill()
			g.Close()
			if err := <-upload.ended; !errors.Is(err, want) {
				t.Errorf("with a lease of %s: got %v, want %v", lease, err, want)
			}
		})
	}
}
