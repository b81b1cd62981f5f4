package linkwatch

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/clock"
)

func TestLinkIsBrokenWhileDialsToALiveNodeFail(t *testing.T) {
	for name, c := range map[string]struct {
		drops       bool // or else it refuses
		fails, dies time.Duration
		broken      bool
	}{
		"dropped packets": {true, time.Minute, time.Hour, true},
		"a closed port":   {false, time.Minute, time.Hour, true},
		"a short cut":     {true, time.Second, time.Hour, false},
		"a killed node":   {false, time.Hour, 2500 * time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, began := New("a", clock.New()), time.Now()
			n := Network{
				Log: slog.New(slog.DiscardHandler), Unanswered: func() []string { return nil },
				Others: func() map[string]Node {
					if time.Since(began) > c.dies {
						return nil
					}
					return map[string]Node{"b": {Name: "b"}}
				},
				Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
					if time.Since(began) > c.fails {
						here, there := net.Pipe()
						return here, there.Close()
					}
					if c.drops {
						<-ctx.Done()
					}
					return nil, syscall.ECONNREFUSED
				},
			}
			w.Suspect("b")
			go func() { _ = w.Run(t.Context(), n) }()
			time.Sleep(brokenAfter + time.Millisecond)
			if got := w.Broken(); len(got) > 0 != c.broken {
				t.Errorf("%s: the broken links are %v", name, got)
			}
			if failed, _ := w.ProbeFailed("b", brokenAfter+time.Second); failed {
				t.Errorf("%s: the node gets no time to restart", name)
			}
			time.Sleep(time.Minute)
			if got := w.Broken(); len(got) > 0 {
				t.Errorf("%s: in the end, the broken links are %v", name, got)
			}
		})
	}
}
