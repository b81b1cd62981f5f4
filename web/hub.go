package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// swapEvery is the minimum interval between two moments. Changes within it are shown together.
	swapEvery = 200 * time.Millisecond
	// lookEvery is the polling interval for what causes no event: load, drains and suspected nodes.
	lookEvery = 2 * time.Second
	// lingerFor is how long the hub keeps watching after the last page has closed, because
	// reloading or following a link also closes a page.
	lingerFor = 30 * time.Second
	// keptEvents is how many events the hub keeps, the same as a leader.
	keptEvents = 10_000
)

// hub watches the cluster for all open pages of this node. While a page is open, it follows the
// events and creates a new moment after each change, which all pages share. Without open pages it
// sends no requests.
type hub struct {
	s *Server

	every, linger time.Duration // lookEvery and lingerFor, shorter in tests
	wake          chan struct{} // signals that a page was opened

	mu sync.Mutex // guards all below

	pages   int
	left    time.Time // when the last page closed
	kept    []api.Event
	caught  bool // kept contains all events that the leader had
	newest  *moment
	changed chan struct{} // closed when there is a newer moment
}

func newHub(s *Server) *hub {
	return &hub{s: s, every: lookEvery, linger: lingerFor, wake: make(chan struct{}, 1), changed: make(chan struct{})}
}

// join registers an open page. The caller calls leave when the page closes.
func (h *hub) join() (leave func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pages++
	wake.Up(h.wake)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.pages--
		h.left = time.Now()
	}
}

// now returns the newest moment, nil before the first, and a channel that is closed when there is a
// newer one.
func (h *hub) now() (*moment, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.newest, h.changed
}

// look returns a new moment, for a single request.
func (h *hub) look(ctx context.Context) *moment {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := &moment{s: h.s, at: time.Now().UTC(), ctx: ctx}
	if h.caught {
		m.kept = h.kept
	}
	return m
}

// run watches the cluster whenever pages are open, until ctx is canceled.
func (h *hub) run(ctx context.Context) {
	for {
		select {
		case <-h.wake:
			h.watch(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// watch creates moments until no page has been open for a while.
func (h *hub) watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	fresh := make(chan []*pb.Event)
	var following sync.WaitGroup
	following.Go(func() { h.follow(ctx, fresh) })
	defer func() {
		cancel()
		following.Wait()
		h.forget()
	}()
	look := time.Tick(h.every)
	h.advance(ctx)
	var last time.Time
	due := time.NewTimer(swapEvery)
	due.Stop()
	waits := false
	for {
		select {
		case events := <-fresh:
			h.keep(events)
			if !waits {
				waits = true
				due.Reset(swapEvery - time.Since(last))
			}
			continue
		case <-due.C:
			waits = false
		case <-look:
			if h.deserted() {
				return
			}
			if time.Since(last) < swapEvery {
				continue
			}
		case <-ctx.Done():
			return
		}
		last = time.Now()
		h.advance(ctx)
	}
}

// follow loads past events, and then passes on new ones, across changes of leader.
func (h *hub) follow(ctx context.Context, fresh chan<- []*pb.Event) {
	for {
		from := cursor{passed: map[string]uint64{}}
		var all []api.Event
		bounded, cancel := context.WithTimeout(ctx, answerTimeout)
		err := h.s.gather(bounded, &pb.WatchEventsRequest{}, &from, func(e *pb.Event) { all = append(all, api.FromEvent(e)) })
		cancel()
		if err == nil {
			h.begin(all)
			select {
			case fresh <- nil: // trigger a new moment, which includes the past events
			case <-ctx.Done():
			}
			err = h.followLeaders(ctx, &from, fresh)
		}
		if ctx.Err() != nil {
			return
		}
		h.s.cfg.Log.DebugContext(ctx, "event stream of the status page broke; reconnecting", "err", rpc.FromError(err).Message)
		if !retry.Pause(ctx, reconnectAfter) {
			return
		}
	}
}

// followLeaders passes on events from each leader in turn. When a leader is lost, it passes on an
// empty batch, to trigger a new moment.
func (h *hub) followLeaders(ctx context.Context, from *cursor, fresh chan<- []*pb.Event) error {
	for {
		err := h.s.followLeader(ctx, from, fresh)
		if ctx.Err() != nil || !rpc.Retryable(err) {
			return err
		}
		select {
		case fresh <- nil:
		case <-ctx.Done():
			return ctx.Err()
		}
		if !retry.Pause(ctx, followAgainAfter) {
			return ctx.Err()
		}
	}
}

// begin sets the past events.
func (h *hub) begin(all []api.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept, h.caught = append(make([]api.Event, 0, len(all)+keptEvents/10), all...), true
}

// keep appends events and drops the oldest in blocks. Moments share the slice, so its elements
// never change.
func (h *hub) keep(events []*pb.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		h.kept = append(h.kept, api.FromEvent(e))
	}
	if extra := len(h.kept) - keptEvents; extra > keptEvents/10 {
		h.kept = slices.Clone(h.kept[extra:])
	}
}

// advance creates the next moment and notifies the pages.
func (h *hub) advance(ctx context.Context) {
	m := h.look(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.newest = m
	close(h.changed)
	h.changed = make(chan struct{})
}

func (h *hub) deserted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.pages == 0 && time.Since(h.left) > h.linger
}

func (h *hub) forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept, h.caught, h.newest = nil, false, nil
}
