package rig

import (
	"slices"
	"testing"
	"time"
)

func TestWeatherMatchesItsRates(t *testing.T) {
	w := Weather{Delay: 200 * time.Millisecond, Lost: 10, Doubled: 3, HeldUp: 5, Seed: 4711}
	const packets = 100_000
	first, again := newLink(w), newLink(w)
	lost, doubled, heldUp := 0, 0, 0
	for range packets {
		arrives := first.fate()
		if !slices.Equal(arrives, again.fate()) {
			t.Fatal("the same seed had different results")
		}
		switch len(arrives) {
		case 0:
			lost++
		case 2:
			doubled++
		}
		for _, after := range arrives {
			if after < w.Delay || after > 2*w.Delay {
				t.Fatalf("a packet took %s on a link with a delay of %s", after, w.Delay)
			}
			if after > w.Delay {
				heldUp++
			}
		}
	}
	carried := packets * (100 - int(w.Lost)) / 100
	for _, c := range []struct {
		what       string
		got, about int
	}{
		{"lost", lost, packets * int(w.Lost) / 100},
		{"doubled", doubled, carried * w.Doubled / 100},
		{"held up", heldUp, carried * w.HeldUp / 100},
	} {
		if c.got < c.about*9/10 || c.got > c.about*11/10 {
			t.Errorf("%d of %d packets were %s, want about %d", c.got, packets, c.what, c.about)
		}
	}
}

func TestWeatherLosesAFractionOfAPercent(t *testing.T) {
	l, lost := newLink(Weather{Lost: 0.3, Seed: 1}), 0
	for range 100_000 {
		lost += 1 - len(l.fate())
	}
	if lost < 250 || lost > 350 {
		t.Errorf("%d packets were lost, want about 300", lost)
	}
}

func TestNarrowLinkQueuesAndDropsPackets(t *testing.T) {
	const ms, dropped = time.Millisecond, 0
	l, began := newLink(Weather{Rate: 8 * Mbit, Queue: 2 * ms, Delay: 10 * ms, Largest: 1000}), time.Now()
	for _, c := range []struct {
		what           string
		way            direction
		size           int
		enters, leaves time.Duration
	}{
		{"too large", outbound, 1001, 0, dropped},
		{"first", outbound, 1000, 0, 11 * ms},
		{"second", outbound, 1000, 0, 12 * ms},
		{"third", outbound, 1000, 0, 13 * ms},
		{"the queue is full", outbound, 1000, 0, dropped},
		{"in the other direction", inbound, 1000, 0, 11 * ms},
		{"the queue has room again", outbound, 1000, ms, 14 * ms},
		{"after a pause", outbound, 500, 100 * ms, 110*ms + ms/2},
	} {
		var leaves time.Duration
		for _, at := range l.carry(c.way, c.size, began.Add(c.enters)) {
			leaves += at.Sub(began)
		}
		if leaves != c.leaves {
			t.Errorf("%s: the packet leaves after %s, want %s", c.what, leaves, c.leaves)
		}
	}
}
