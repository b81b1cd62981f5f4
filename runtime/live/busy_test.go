package live

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// choosy is a request for a process with another copy, which is free or busy.
type choosy struct {
	visit

	isFree bool
}

func (choosy) HasOtherCopies() bool   { return true }
func (c choosy) CanGoElsewhere() bool { return c.isFree }

func beginChoosy(t *testing.T, g *Guest, isFree bool) visit {
	t.Helper()
	v := choosy{visit{httptest.NewRecorder(), make(chan error, 1)}, isFree}
	go func() { v.ended <- g.Serve(t.Context(), v, httptest.NewRequest(http.MethodPost, "/", http.NoBody)) }()
	synctest.Wait()
	return v.visit
}

func TestUnreadRequestLeavesABusyGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		read, c := beginChoosy(t, g, true), accept(g)
		answer(t, c, "")
		time.Sleep(10 * busyAfter)
		if g.IsBusy() || len(read.ended) > 0 {
			t.Fatal("a guest that has read its request counts as busy")
		}
		waits, leaves, began := beginChoosy(t, g, false), beginChoosy(t, g, true), time.Now()
		if err := <-leaves.ended; !errors.Is(err, ErrBusy) || time.Since(began) != busyAfter || !g.IsBusy() {
			t.Fatalf("after %s, the request has got %v", time.Since(began), err)
		}
		time.Sleep(10 * busyAfter)
		if len(waits.ended) > 0 {
			t.Fatal("a request has left, although no other copy is free")
		}
		answer(t, accept(g), empty)
		if err := <-waits.ended; err != nil || g.IsBusy() {
			t.Errorf("after the guest's task, the request gets %v; busy: %t", err, g.IsBusy())
		}
		if withdrawn := accept(g); withdrawn != nil && len(withdrawn.in) > 0 {
			t.Errorf("the guest can read %q, which another copy has got", withdrawn.in)
		}
		g.Close()
	})
}

func TestGuestThatTakesOtherEventsIsNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New()
		v, c := beginChoosy(t, g, true), accept(g)
		for range 10 {
			g.Probe()
			accept(g)
			time.Sleep(busyAfter / 2)
		}
		answer(t, c, empty)
		if err := <-v.ended; err != nil {
			t.Error(err)
		}
	})
}
