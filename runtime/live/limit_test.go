package live

import (
	"errors"
	"testing"
	"testing/synctest"
)

// memory says how many bytes a guest uses of its 32 MiB.
type memory uint64

const ampleMemory, shortMemory, exhaustedMemory memory = 0, 28<<20 + 1, 31<<20 + 1

func (m *memory) Used() (bytes, limit uint64) { return uint64(*m), 32 << 20 }

// dialAll opens connections until one is refused, and returns their number.
func dialAll(t *testing.T, g *Guest, p purpose) (opened int) {
	t.Helper()
	for ; ; opened++ {
		if _, err := g.dial("", p); errors.Is(err, ErrFull) {
			return opened
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestWebSocketsAreRefusedFirstAndChecksLast(t *testing.T) {
	for used, sockets := range map[memory]int{ampleMemory: MaxClients, shortMemory: FewClients, exhaustedMemory: FewClients} {
		g := New()
		g.Memory = &used
		got := [...]int{dialAll(t, g, forWebSocket), dialAll(t, g, forRequests), dialAll(t, g, forCheck)}
		if want := [...]int{sockets, FewClients, maxConns - sockets - FewClients}; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if got := dialAll(t, New(), forWebSocket); got != maxConns {
		t.Errorf("a guest without a limit got %d", got)
	}
}

func TestGuestThatIsShortOfMemoryKeepsItsNumberOfClients(t *testing.T) {
	const had = 1000
	for later, want := range map[memory]int{shortMemory: had, exhaustedMemory: FewClients} {
		g, used := New(), ampleMemory
		g.Memory = &used
		for accepted := range had {
			c, _ := g.dial("", forWebSocket) // the count below shows a failure
			c.Admit(accepted)
		}
		for number := range uint32(had) {
			c := g.Conn(number + 1)
			c.Shut(true)
			c.Shut(true)
		}
		used = later
		if got := [...]int{dialAll(t, g, forWebSocket), dialAll(t, g, forRequests)}; got != [...]int{want, FewClients} {
			t.Errorf("got %v connections, want %d", got, want)
		}
		idle := &client{Conn: g.Conn(g.last)}
		g.putIdle(idle)
		if sockets, requests := dialAll(t, g, forWebSocket), dialAll(t, g, forRequests); sockets != 0 || requests != 1 || !idle.closed {
			t.Errorf("an idle connection has made room for %d WebSockets and %d requests", sockets, requests)
		}
		if !g.Conn(g.last).Admit(len(g.conns)) {
			t.Error("the guest doesn't get the connection that there is room for")
		}
	}
}

func TestBurstOfClientsEndsWhenTheGuestGetsShortOfMemory(t *testing.T) {
	const fit = 1000
	g, used := New(), ampleMemory
	g.Memory = &used
	accepted := 0
	for number := range uint32(dialAll(t, g, forWebSocket)) {
		if g.Conn(number + 1).Admit(accepted) {
			accepted++
			used += shortMemory/fit + 1
		}
	}
	if accepted != fit || len(g.conns) != fit {
		t.Errorf("the guest has accepted %d of %d connections", accepted, len(g.conns))
	}
}

func TestClientsWaitForAGuestThatIsShortOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		g.Memory = new(shortMemory)
		c, _ := g.dial("", forWebSocket)
		go func() {
			for err := error(nil); err == nil; {
				_, err = c.Write(make([]byte, SmallWindow))
			}
		}()
		defer c.Close()
		for range 3 {
			synctest.Wait()
			if n, err := c.Receive(make([]byte, window)); n != SmallWindow {
				t.Errorf("the guest got %d bytes: %v", n, err)
			}
		}
	})
}

func TestGuestWithoutMemoryCannotFillItsWindows(t *testing.T) {
	for used, want := range map[memory]int{shortMemory: window, exhaustedMemory: SmallWindow} {
		g := New()
		g.Memory = &used
		c, _ := g.dial("", forRequests)
		sent, _ := c.Send(make([]byte, 2*window))
		if _, err := c.Send([]byte("more")); sent != want || !errors.Is(err, ErrPending) {
			t.Errorf("sent %d bytes, want %d: %v", sent, want, err)
		}
	}
}

func TestBuffersOfSlowClientsShrinkTheWindow(t *testing.T) {
	g := New()
	g.Memory = new(shortMemory - window - 1)
	var all []*Conn
	for _, want := range []int{window, window, SmallWindow} {
		c, _ := g.dial("", forRequests)
		room, err := c.Room()
		if sent, _ := c.Send(make([]byte, room)); err != nil || sent != want {
			t.Fatalf("sent %d bytes, want %d: %v", sent, want, err)
		}
		all = append(all, c)
	}
	g.Take(make([]byte, 100))
	last := all[2]
	if room, _ := last.Room(); room != 0 {
		t.Errorf("a full connection has room for %d bytes", room)
	}
	if _, err := last.Read(make([]byte, 1)); err != nil || g.Waiting() != 1 {
		t.Errorf("after a read, the guest has %d events: %v", g.Waiting(), err)
	}
	for _, c := range all {
		_, _ = c.Write([]byte("unread")) // it is open
		c.Close()
		if _, err := c.Room(); !errors.Is(err, ErrClosed) {
			t.Errorf("a closed connection has room: %v", err)
		}
		c.Shut(true)
	}
	if g.buffered != 0 {
		t.Errorf("%d bytes still count", g.buffered)
	}
}
