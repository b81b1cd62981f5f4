package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

const day = 24 * time.Hour

// host is a node whose wall clock can be set. The time of the test is the true one.
type host struct {
	*Clock

	t   *testing.T
	off time.Duration
}

func run(t *testing.T, do func(h *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &host{Clock: New(), t: t}
		h.wall = func(now time.Time) time.Time { return now.Round(0).Add(h.off) }
		do(h)
	})
}

// hears lets the nodes a, b and so on tell clocks that are off by so much.
func (h *host) hears(offs ...time.Duration) {
	for n, off := range offs {
		h.Heard(string(rune('a'+n)), time.Now().Add(off), 0)
	}
}

// tells checks by how much Now, Limit and Latest are off.
func (h *host) tells(now, limit, latest time.Duration) {
	h.t.Helper()
	got := [3]time.Duration{time.Until(h.Now()), time.Until(h.Limit(time.Now().Add(farthest))), time.Until(h.Latest())}
	if want := [3]time.Duration{now, limit, latest}; got != want {
		h.t.Errorf("with a clock that is off by %s, the times are off by %v, want %v", h.off, got, want)
	}
}

func (h *host) waits() {
	h.t.Helper()
	if limit := h.Limit(time.Now()); !limit.IsZero() {
		h.t.Errorf("a clock that nobody has confirmed is trusted up to %s", limit)
	}
}

func TestJumpOfOneClockIsIgnoredFromItsFirstMoment(t *testing.T) {
	for _, peers := range []int{1, 2, 3, 4} {
		for _, jump := range []time.Duration{3 * time.Second, -time.Minute, 40 * day, -3650 * day} {
			run(t, func(h *host) {
				right := make([]time.Duration, peers)
				h.hears(right...)
				for _, h.off = range []time.Duration{jump, jump, 2 * jump, 0} {
					h.tells(0, 0, 0)
					time.Sleep(time.Hour)
					h.hears(right...)
				}
				h.hears(jump) // now it is another node's
				h.tells(0, 0, 0)
			})
		}
	}
}

func TestClocksThatJumpTogetherAreBelieved(t *testing.T) {
	for _, peers := range [][]time.Duration{{40 * day}, {40 * day, 40 * day}} {
		run(t, func(h *host) {
			h.hears(make([]time.Duration, len(peers))...)
			h.off = 40 * day
			h.tells(0, 0, 0)
			h.hears(peers...)
			h.tells(40*day, 40*day, 40*day)
		})
	}
}

func TestClockThatWasWrongFromTheStartIsLimitedUntilItIsCorrected(t *testing.T) {
	run(t, func(h *host) {
		h.off = 8 * day
		h.Round(3, false)
		h.waits()
		for _, peers := range [][]time.Duration{{0}, {0, 0}} {
			h.hears(peers...)
			h.tells(8*day, 0, 8*day)
		}
		h.off = -day
		h.tells(-day, -day, 0)
		h.off = 0
		h.tells(0, 0, 0)
	})
}

func TestNodeBelievesItsClockOnlyIfNoOtherIsGoingToTell(t *testing.T) {
	run(t, func(h *host) {
		h.Round(1, false) // it may be about to join
		h.waits()
		h.Round(1, true)
		for _, h.off = range []time.Duration{0, 40 * day, 0} {
			h.tells(h.off, h.off, h.off)
		}
	})
	run(t, func(h *host) { // the others have an early version, or UDP is blocked
		for range firstRounds {
			h.Round(3, true)
			h.waits()
		}
		h.Round(3, true)
		h.tells(0, 0, 0)
	})
}

func TestNodeThatIsCutOffTrustsItsClockUntilItJumps(t *testing.T) {
	run(t, func(h *host) {
		h.hears(0, 0)
		for range 2 * keptRounds {
			h.Round(3, false)
		}
		h.tells(0, 0, 0)
		h.off = 40 * day
		h.waits()
		if time.Until(h.Now()) != h.off {
			h.t.Error("a host that was suspended would never renew its certificate")
		}
	})
}

func TestPauseOfTheProcessKeepsTheTimesOfTheOthers(t *testing.T) {
	run(t, func(h *host) {
		h.hears(0, 0)
		time.Sleep(day)
		h.off = 40 * day
		h.Round(1, true)
		h.tells(0, 0, 0)
	})
}

func TestLateAnswerTellsNoTime(t *testing.T) {
	run(t, func(h *host) {
		h.Heard("a", time.Now(), time.Minute)
		h.waits()
	})
}

func TestGossipNeitherBringsADeletionForwardNorRevivesACredential(t *testing.T) {
	run(t, func(h *host) {
		h.hears(400*day, 400*day)
		h.tells(0, 0, 400*day)
		h.hears(-400*day, -400*day)
		h.tells(0, -400*day, 0)
		if !h.Expired(time.Now()) || h.Expired(time.Now().Add(time.Second)) {
			h.t.Error("the others decide what has expired")
		}
	})
}

func TestOnlyAClockThatMostContradictIsOutvoted(t *testing.T) {
	const m = time.Minute
	for want, all := range map[string][][]time.Duration{
		"":     {{}, {m}, {0, 0}, {0, Tolerance}, {0, m, m}},
		"b":    {{0, m}, {0, -m}},
		"self": {{m, m}, {-m, -m, -m}},
	} {
		for _, peers := range all {
			run(t, func(h *host) {
				for range inARow {
					h.hears(peers...)
				}
				for _, id := range []string{"self", "a", "b", "c"} {
					if h.Outvoted(id, "self", Tolerance) != (id == want) {
						h.t.Errorf("with %v, the verdict about %s is wrong", peers, id)
					}
				}
			})
		}
	}
}

func TestOneSlowClockOfTwoDelaysOnlyDeletions(t *testing.T) {
	run(t, func(h *host) {
		h.hears(-day)
		h.tells(0, -day, 0)
		if by := -time.Until(h.Due(time.Now())); by != 0 {
			t.Errorf("work is %s late", by)
		}
		h.hears(-day, -2*day)
		if by := -time.Until(h.Due(time.Now())); by != day {
			t.Errorf("beside two slow clocks, work is %s late", by)
		}
	})
}

func TestNodesWithoutAVoteOutvoteNobody(t *testing.T) {
	for _, off := range []time.Duration{day, -day} {
		run(t, func(h *host) {
			h.SetVoters([]string{"self", "a", "b"})
			for range inARow {
				h.hears(0, 0, off, off, off, off)
			}
			if h.Outvoted("self", "self", Tolerance) || h.Outvoted("a", "self", Tolerance) || !h.Outvoted("c", "self", Tolerance) {
				t.Error("the verdicts are wrong")
			}
			if h.Expired(time.Now().Add(time.Hour)) || !h.Due(time.Now()).Equal(time.Now()) {
				t.Error("a credential has expired early, or work is late")
			}
		})
	}
}

// A virtual machine that resumed gave up its leadership, because its monotonic clock had stopped.
func TestNodeIsNotOutvotedByClocksThatJumpWithItsOwn(t *testing.T) {
	for _, others := range []time.Duration{day, 0} {
		run(t, func(h *host) {
			for range inARow {
				h.hears(0, 0)
			}
			h.off = day
			if h.Outvoted("self", "self", Tolerance) {
				t.Error("it is outvoted before the others have answered")
			}
			h.hears(others, others)
			if got := h.Outvoted("self", "self", Tolerance); got != (others == 0) {
				t.Errorf("beside clocks that are off by %s, it is outvoted: %t", others, got)
			}
		})
	}
}

// Whatever one clock does, and whichever it is, no node deletes ahead of the true time.
func TestOneWrongClockNeverBringsADeletionForward(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		offset := rapid.Custom(func(t *rapid.T) time.Duration {
			return time.Duration(rapid.Int64Range(-3e8, 3e8).Draw(t, "seconds")) * time.Second
		})
		nodes := rapid.IntRange(2, 6).Draw(t, "nodes")
		wrong := rapid.IntRange(0, nodes-1).Draw(t, "wrong")
		var last verdict
		var believed time.Duration // how far the node's time is ahead of the true one
		for n, off := range rapid.SliceOfN(offset, 1, 8).Draw(t, "offsets") {
			clocks := make([]time.Duration, nodes)
			if clocks[wrong] = off; n == 0 {
				believed = clocks[0]
			}
			e := evidence{before: believed - clocks[0], confirmed: last.standing == confirmed}
			for _, other := range clocks[1:] {
				e.peers = append(e.peers, other-clocks[0])
			}
			last = decide(e)
			believed = clocks[0] + last.shift
			// Each step that is too small for a jump may add to the error.
			if limit := believed + min(last.most, 0); limit > Tolerance+time.Duration(n)*Noise {
				t.Fatalf("%+v gives %+v, which deletes %s early", e, last, limit)
			}
		}
	})
}
