package linkwatch

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestClockIsOffIfItKeepsDifferingFromMost(t *testing.T) {
	const m = time.Minute
	type offsets = map[string]time.Duration
	for name, c := range map[string]struct {
		b, c []time.Duration
		want offsets
	}{
		"another node's":   {[]time.Duration{0, 0, 0}, []time.Duration{m, m, m}, offsets{"c": m}},
		"this node's":      {[]time.Duration{m, m, m}, []time.Duration{m, m, m}, offsets{"a": -m}},
		"one against one":  {[]time.Duration{m, m, m}, nil, nil},
		"stalls":           {[]time.Duration{0, 0, 0}, []time.Duration{0, 0, 0, -m, -m, 0, -m, -2 * m, -m}, nil},
		"it was corrected": {[]time.Duration{0, 0, 0}, []time.Duration{m, m, m, 0, 0, 0}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := New("a", clock.New())
			for id, all := range map[string][]time.Duration{"b": c.b, "c": c.c} {
				for _, offset := range all {
					w.Heard(id, 0, append(binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(offset).UnixMilli())), 0))
				}
			}
			if got := w.Findings([]string{"a", "b", "c"}).Clocks; !maps.Equal(got, c.want) {
				t.Errorf("%s: %v", name, got)
			}
		})
	}
}

func TestOnlyTheLossOfLargePacketsIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		small, large time.Duration // until the port closes the connection
		found        bool
	}{
		"a wrong MTU":   {0, 5 * time.Second, true},
		"a frozen node": {time.Hour, time.Hour, false},
		"a slow node":   {4 * time.Second, 4 * time.Second, false},
		"a lossy link":  {0, 2 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var mended atomic.Bool
			w, id := New("a", clock.New()), uuid.NewString()
			n := Network{
				Others: func() map[string]Node { return map[string]Node{id: {Name: "b"}} }, Unanswered: func() []string { return nil },
				Log: slog.New(slog.DiscardHandler),
				Dial: func(context.Context, string, string) (net.Conn, error) {
					here, there := net.Pipe()
					go func() {
						delay := c.small
						if n, _ := there.Read(make([]byte, jumboSize)); n > 1400 && !mended.Load() {
							delay = c.large
						}
						_ = there.SetDeadline(time.Now().Add(delay))
						_, _ = io.Copy(io.Discard, there)
						_ = there.Close()
					}()
					return here, nil
				},
			}
			go func() { _ = w.Run(t.Context(), n) }()
			for _, want := range []bool{c.found, false} {
				time.Sleep(5 * time.Minute)
				leader := New("c", clock.New())
				leader.Heard("a", 0, w.Answer())
				if got := leader.Findings([]string{"a"}).Unreached["a"]; slices.Contains(got, id) != want {
					t.Errorf("%s, mended: %t: %v", name, mended.Load(), got)
				}
				mended.Store(true)
			}
		})
	}
}

func TestRealPortAnswersAProbe(t *testing.T) {
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = port.Run(t.Context()) }()
	for range 10 { // the machine may stall
		n := Network{Dial: new(net.Dialer).DialContext}
		if n.probe(t.Context(), port.Addr().String(), jumboSize) == arrived {
			return
		}
	}
	t.Error("the port doesn't close a connection that sends zeros")
}

func FuzzAnswer(f *testing.F) {
	f.Add(New("b", clock.New()).Answer())
	f.Add([]byte("12345678\x02sixteen bytes id"))
	f.Fuzz(func(_ *testing.T, answer []byte) {
		w := New("a", clock.New())
		w.Heard("b", 0, answer)
		w.Findings([]string{"a", "b"})
	})
}

func TestManyNodesWithoutAVoteShareTheProbesOfASuspect(t *testing.T) {
	others := map[string]Node{}
	for n := range 100 {
		others[strconv.Itoa(n)] = Node{Name: "other"}
	}
	for _, votes := range []bool{true, false} {
		const rounds = 200
		w, dials := New("a", clock.New()), 0
		n := Network{
			Others: func() map[string]Node { return others }, Votes: func() bool { return votes }, Log: slog.New(slog.DiscardHandler),
			Dial: func(context.Context, string, string) (net.Conn, error) {
				dials++
				return nil, io.EOF
			},
		}
		for range rounds {
			w.probeSome(t.Context(), n, []string{"0"}, 1)
		}
		if votes && dials != rounds || !votes && dials > rounds/4 {
			t.Errorf("a node that votes (%t) has dialed %d times in %d rounds", votes, dials, rounds)
		}
	}
}
