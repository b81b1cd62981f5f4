package availability

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// patience is how long a visitor waits for an answer.
const patience = 20 * time.Second

// Visitors use one app through one host. At a steady rate, they store a new item and read the last
// acknowledged one, whether earlier requests are answered or not. They never retry.
type Visitors struct {
	App string
	Via *rig.Node

	stop     context.CancelFunc // no further request begins
	abandon  context.CancelFunc // those in flight end, too
	requests sync.WaitGroup

	mu     sync.Mutex // guards what follows
	visits []Visit
	items  []string // the acknowledged ones
}

// Visit is a request with its outcome.
type Visit struct {
	Method      string
	Sent, Ended time.Time
	Status      int    // 0 without an answer
	Text        string // the body, or the error
}

// Failed reports whether the visitor got anything but status 200.
func (v Visit) Failed() bool { return v.Status != http.StatusOK }

// Visit waits until an app works through a host, and then starts visitors.
func (s *Site) Visit(app string, via *rig.Node, every time.Duration) *Visitors {
	ctx, abandon := context.WithCancel(context.Background())
	sending, stop := context.WithCancel(ctx)
	v := &Visitors{App: app, Via: via, stop: stop, abandon: abandon}
	s.t.Cleanup(func() {
		abandon()
		v.Stop()
	})
	rig.Wait(s.t, v.String(), setUpWithin, func() error {
		if first := v.write(ctx); first.Failed() {
			return errors.New(first.Text)
		}
		return nil
	})
	v.requests.Go(func() {
		for tick := time.Tick(every); ; {
			select {
			case <-sending.Done():
				return
			case <-tick:
				v.requests.Go(func() { v.record(v.write(ctx)) })
				v.requests.Go(func() { v.record(v.read(ctx)) })
			}
		}
	})
	return v
}

// String names the app and the host.
func (v *Visitors) String() string { return v.App + " through " + v.Via.Name }

// Stop waits for the requests in flight, and returns all visits in the order of their ends.
func (v *Visitors) Stop() []Visit {
	v.stop()
	v.requests.Wait()
	slices.SortFunc(v.visits, func(a, b Visit) int { return a.Ended.Compare(b.Ended) })
	return v.visits
}

// Verify stops the visitors. It returns an error if a read has missed an acknowledged item, or if
// such an item can't be read through a host now.
func (v *Visitors) Verify(via *rig.Node) error {
	for _, visit := range v.Stop() {
		if visit.Status == http.StatusNotFound {
			return fmt.Errorf("%s: an acknowledged item was missing at %s: %s", v, visit.Ended.Format(time.StampMilli), visit.Text)
		}
	}
	for _, id := range v.items {
		if visit := v.send(context.Background(), via, http.MethodGet, id); visit.Failed() {
			return fmt.Errorf("%s: read the acknowledged item %s: status %d: %s", v, id, visit.Status, visit.Text)
		}
	}
	return nil
}

func (v *Visitors) write(ctx context.Context) Visit {
	id := rand.Text()
	visit := v.send(ctx, v.Via, http.MethodPost, id)
	if !visit.Failed() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.items = append(v.items, id)
	}
	return visit
}

func (v *Visitors) read(ctx context.Context) Visit {
	v.mu.Lock()
	id := v.items[len(v.items)-1]
	v.mu.Unlock()
	return v.send(ctx, v.Via, http.MethodGet, id)
}

func (v *Visitors) record(visit Visit) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.visits = append(v.visits, visit)
}

func (v *Visitors) send(ctx context.Context, via *rig.Node, method, id string) Visit {
	return request(ctx, via, method, "http://"+via.Ingress()+"/"+v.App+"/"+id, patience)
}

// request connects from the node's own host, so visitors reach a host that other hosts can't.
func request(ctx context.Context, via *rig.Node, method, url string, timeout time.Duration) Visit {
	sent := time.Now()
	unanswered := func(err error) Visit { return Visit{method, sent, time.Now(), 0, err.Error()} }
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, http.NoBody)
	if err != nil {
		return unanswered(err)
	}
	req.Header.Set("Cookie", "session="+strings.Repeat(rand.Text(), 100)) // it needs a full packet, as real requests do
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return via.Dial(ctx, address) }
	resp, err := (&http.Transport{DisableKeepAlives: true, DialContext: dial}).RoundTrip(req)
	if err != nil {
		return unanswered(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return unanswered(err)
	}
	return Visit{method, sent, time.Now(), resp.StatusCode, strings.TrimSpace(string(body))}
}

// LongestGap returns the longest time after since without a successful read, or without a
// successful write. The visits must be in the order of their ends.
func LongestGap(visits []Visit, since time.Time) (gap time.Duration) {
	last := map[string]time.Time{http.MethodGet: since, http.MethodPost: since}
	for _, v := range visits {
		gap = max(gap, v.Ended.Sub(last[v.Method]))
		if !v.Failed() && v.Ended.After(since) {
			last[v.Method] = v.Ended
		}
	}
	return gap
}
