package linkwatch

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const ms = time.Millisecond

func TestProbeIsTimedOnceAndAtTheLatestAfterThePatience(t *testing.T) {
	for name, c := range map[string]struct {
		connect, answer time.Duration
		err             error
		early, later    string // the probes and whether one was answered
	}{
		"a fast node":   {ms, 2 * ms, nil, "[{1ms 3ms}] true", "[] false"},
		"a slow node":   {ms, 2 * time.Second, nil, "[{1ms 1s}] false", "[] true"},
		"a frozen node": {ms, time.Hour, nil, "[{1ms 1s}] false", "[] false"},
		"a slow link":   {2 * time.Second, ms, nil, "[{1s 1s}] false", "[] true"},
		"a long delay":  {5 * time.Second, 5 * time.Second, nil, "[{1s 1s}] false", "[] true"},
		"a cut link":    {time.Hour, 0, nil, "[{1s 1s}] false", "[] false"},
		"no route":      {0, 0, syscall.EHOSTUNREACH, "[{1s 1s}] false", "[] false"},
		"a closed port": {0, 0, syscall.ECONNREFUSED, "[] false", "[] false"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := New("a", clock.New())
			go w.Time(t.Context(), func(ctx context.Context, _, _ string) (net.Conn, error) {
				if !retry.Pause(ctx, c.connect) {
					return nil, ctx.Err()
				}
				if c.err != nil {
					return nil, c.err
				}
				here, there := net.Pipe()
				go func() {
					_ = there.SetDeadline(time.Now().Add(c.answer))
					_, _ = io.Copy(io.Discard, there)
					_ = there.Close()
				}()
				return here, nil
			}, "b", "")
			for n, want := range []string{c.early, c.later} {
				time.Sleep(health.Patience + ms + time.Duration(n)*time.Minute)
				if p := w.Timed()["b"]; fmt.Sprint(p.Probes, p.Answered) != want {
					t.Errorf("%s: got %+v, want %s", name, p, want)
				}
			}
		})
	}
}

func TestOnlyAPingThatIsSlowerThanBeforeRaisesADoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New("a", clock.New())
		for id, pings := range map[string][]time.Duration{"near": {ms, 20 * ms}, "far": {150 * ms, 160 * ms}, "slow": {ms, 150 * ms}} {
			for _, took := range pings {
				w.Heard(id, took, nil)
			}
		}
		w.Suspect("lost")
		if got := w.Doubted(); !slices.Equal(got, []string{"lost", "slow"}) {
			t.Errorf("the doubted nodes are %v", got)
		}
		time.Sleep(doubtFor + ms)
		if got := w.Doubted(); len(got) > 0 {
			t.Errorf("%v stay doubted", got)
		}
	})
}

func TestAnswersCarryTheTimeOfTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New("a", clock.New()), New("b", clock.New())
		b.ShareDisk(300 * ms)
		a.Heard("b", ms, b.Answer())
		a.Heard("of version 0.6", ms, b.Answer()[:answerHead])
		if got := a.ShareDisk(0); !slices.Equal(got, []time.Duration{300 * ms}) {
			t.Errorf("the other disks take %v", got)
		}
		time.Sleep(diskCountsFor)
		if got := a.ShareDisk(0); len(got) > 0 {
			t.Errorf("%v still count", got)
		}
	})
}

// A leader that found a sick host slow before the other voters did handed its leadership over.
func TestSlowLinkIsFaultyOnlyIfBothEndsFindIt(t *testing.T) {
	all := []string{"a", "b", "c"}
	got := Findings{Slow: map[string][]string{"a": {"b", "c"}, "b": {"a"}}}.FaultyLinks(all, all)
	if fmt.Sprint(got) != "map[a:1 b:1]" {
		t.Errorf("the faulty links are %v", got)
	}
}
