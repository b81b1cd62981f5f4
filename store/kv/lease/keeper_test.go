package lease

import (
	"bytes"
	"io"
	"net"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pair has the keepers of the leader "a" and the follower "b". The third voter is down.
type pair struct {
	leader, follower *Keeper
	dials, sent      atomic.Int64 // by the follower
	delay            atomic.Int64 // of what it sends
}

type slowConn struct {
	net.Conn

	of *pair
}

func (c slowConn) Write(data []byte) (int, error) {
	c.of.sent.Add(1)
	time.Sleep(time.Duration(c.of.delay.Load()))
	return c.Conn.Write(data)
}

func newPair(t *testing.T) *pair {
	t.Helper()
	p := &pair{leader: New(), follower: New()}
	dial := func(string) (net.Conn, error) {
		p.dials.Add(1)
		near, far := net.Pipe()
		go func() {
			_, _ = io.ReadFull(far, make([]byte, 1))
			p.leader.Serve(t.Context(), far)
		}()
		return slowConn{near, p}, nil
	}
	for id, k := range map[string]*Keeper{"a": p.leader, "b": p.follower} {
		go k.Run(t.Context(), Config{Duration: Duration, Dial: dial, Standing: func() Standing {
			return Standing{Self: id, Leader: "a", Term: 1, Leads: id == "a", Voters: []string{"a", "b", "c"}, Clock: 1}
		}})
	}
	synctest.Wait()
	t.Cleanup(func() { time.Sleep(Duration) }) // for delayed writes
	return p
}

// reads reports whether the follower can read a slot that nobody changes.
func (p *pair) reads() bool {
	r, ok := p.follower.Begin(0)
	synctest.Wait()
	return ok && p.follower.End(r)
}

// write returns how long some writes have waited.
func (p *pair) write(count uint64) time.Duration {
	began := time.Now()
	for n := range count {
		p.leader.BeforeStore(nil, Entries{Term: 1, First: n + 1, LastWrite: n + 1, Slots: slices.Values([]Slot{1})})
		p.leader.BeforeCommit(nil, n+1)
	}
	return time.Since(began)
}

func TestLeaseBeginsWithTheFirstReadAndOutlastsPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		if time.Sleep(time.Minute); p.dials.Load() > 0 || p.reads() {
			t.Fatal("there is a lease that nobody has needed")
		}
		time.Sleep(10 * time.Minute)
		if p.write(3); !p.reads() || p.sent.Load() > 900 || p.dials.Load() != 1 {
			t.Errorf("after %d messages on %d lines, the follower reads: %t", p.sent.Load(), p.dials.Load(), p.reads())
		}
	})
}

func TestFarHolderDelaysWritesOnlyForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.reads()
		p.delay.Store(int64(100 * time.Millisecond))
		if took := p.write(90); took == 0 || took > 2*Duration {
			t.Errorf("the writes have waited for %s", took)
		}
	})
}

func TestHolderThatOnlyHearsOfWritesLetsItsLeaseEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.reads()
		p.write(2 * mostUnread)
		time.Sleep(2 * Duration)
		before := p.sent.Load()
		if p.write(1); p.sent.Load() != before {
			t.Error("the follower still answers notices")
		}
	})
}

func TestNobodyWaitsForAHolderThatHasRetired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.reads()
		p.follower.Retire()
		synctest.Wait()
		p.delay.Store(int64(Duration / 2))
		if took := p.write(1); took > 0 || p.reads() {
			t.Errorf("the write has waited for %s, and the follower reads: %t", took, p.reads())
		}
	})
}

func TestPromiseFromBeforeTheLeaderWasReadyIsReplaced(t *testing.T) {
	g, s := grantor{lasts: Duration}, Standing{Self: "a", Term: 1, Voters: []string{"a", "b"}}
	p := g.open("b", func(message) {}, 1)
	g.answer(p, s, 1)
	s.Leads = true
	if m := g.answer(p, s, 2); m.lasts > 0 || !p.recalled {
		t.Errorf("the leader renews a promise under which nobody can read: %+v", m)
	}
}

// The holder may have helped a later leader to commit.
func TestHolderCountsItselfOnlyWhileItsTermStays(t *testing.T) {
	voters, leader := []string{"a", "b", "c"}, &held{}
	leader.accept(message{kind: grant, term: 1, lasts: Duration, nodes: voters})
	h := holder{from: map[string]*held{"a": leader}}
	for term, want := range map[uint64]bool{1: true, 2: false} {
		if _, reads := h.begin(0, Standing{Self: "b", Leader: "a", Term: term, Voters: voters}, moment{}); reads != want {
			t.Errorf("in term %d, the follower reads: %t", term, reads)
		}
	}
}

// With slow disks, an empty entry came between any two writes, and delayed the second one.
func TestCommitIsPublishedOnceWhenWritesPause(t *testing.T) {
	g := grantor{lasts: Duration}
	p := g.open("b", func(message) {}, 0)
	publishes := func(applied uint64, now time.Duration) bool {
		return g.take(p, message{kind: ask}, Standing{Term: 1, Leads: true, Applied: applied}, now)
	}
	g.beforeStore(Entries{Term: 1, First: 2, LastWrite: 2}, 0)
	got := []bool{publishes(1, Duration)}
	g.beforeCommit(2, Duration)
	got = append(got, publishes(2, Duration), publishes(2, 2*Duration), publishes(2, 3*Duration))
	if want := []bool{false, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLineDeliversNothingAfterALostMessage(t *testing.T) {
	l := newLine(Duration)
	for range mostQueued + 1 {
		l.send(message{kind: notice})
	}
	<-l.out
	l.send(message{kind: grant})
	for len(l.out) > 0 {
		if m := <-l.out; m.kind == grant {
			t.Error("a promise was renewed after a lost notice")
		}
	}
}

func FuzzMessagesSurviveEncoding(f *testing.F) {
	f.Add(message{grant, 1, 2, 3, 4, 5, []string{"a", "b"}, []Slot{6, slots - 1}}.encode())
	f.Fuzz(func(t *testing.T, raw []byte) {
		m, err := readMessage(bytes.NewReader(raw))
		if err != nil {
			return
		}
		if again, err := readMessage(bytes.NewReader(m.encode())); err != nil || !reflect.DeepEqual(m, again) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
	})
}
