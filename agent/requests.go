package agent

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// lastRequests is how long the requests of a stopped instance may take to finish, unless the order
// to stop it says otherwise.
const lastRequests = 5 * time.Second

// afterResponse is how long a guest may go on after its response.
const afterResponse = 30 * time.Second

var (
	// errClosed ends the requests that a stopped instance has not finished in time.
	errClosed = errors.New("its instance was stopped")
	// errAfter ends guests that go on for too long after their response.
	errAfter = fmt.Errorf("it may go on for %s", afterResponse)
)

// requests are the HTTP requests that an instance is answering. Each has a guest of its own.
type requests struct {
	module  *wasm.Module
	pool    *wasm.Pool
	program *objects.Program  // nil unless the pool has a script
	process *live.Guest       // answers instead of pool; nil unless the instance is a process
	server  *wasm.Instance    // the guest of that process
	calls   *recentCalls      // of that process
	env     map[string]string // of all guests of the pool
	site    site              // answers instead of module and pool; nil if there are guests
	assets  *static.Site      // answers some requests before the guests; nil unless it is a Workers app
	spin    []fact.SpinRoute  // nil unless the instance is a component of a Spin app
	out     *output
	goesOn  bool          // guests may go on after their response
	pooled  bool          // they are those of an ordinary Go server
	limit   time.Duration // until the response must begin; 0 for no limit
	after   time.Duration // how long a guest may go on after its response
	memory  budget.Account

	mu     sync.Mutex // guards the fields below
	open   bool
	active map[*exchange]struct{}
	timed  bool // a timer for interruptLate runs
	ended  sync.WaitGroup

	unanswered unanswered // only of a process
}

// begin returns the exchange for a request, or nil if the instance takes no more requests. The
// caller must end the exchange.
func (r *requests) begin(w http.ResponseWriter, request *http.Request) *exchange {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.open {
		return nil
	}
	x := newExchange(w, request, r)
	r.active[x] = struct{}{}
	r.ended.Add(1)
	return x
}

// start starts the time limit of an exchange.
func (r *requests) start(x *exchange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x.started = time.Now()
	r.timeLocked()
}

func (r *requests) timeLocked() {
	if r.limit > 0 && !r.timed {
		r.timed = true
		time.AfterFunc(r.limit, r.interruptLate)
	}
}

// end is called when the guest of an exchange has ended, or could not start.
func (r *requests) end(x *exchange) {
	r.mu.Lock()
	delete(r.active, x)
	if r.process != nil {
		r.unanswered.noteEnd(x)
	}
	if x.last != nil {
		x.last.Stop()
	}
	r.mu.Unlock()
	if x.unwatch != nil {
		x.unwatch()
	}
	x.cancel(nil)
	if x.ended != nil {
		close(x.ended)
	}
	r.ended.Done()
}

// respond sends the response of a guest that goes on. It returns when the response has ended, and
// leaves the guest some more time.
func (r *requests) respond(x *exchange) error {
	err := x.send()
	complete := err == nil || x.guest.Load().Answered() // or the client has left after the guest has done its part
	if complete {
		x.unwatch()
	}
	r.mu.Lock()
	if _, active := r.active[x]; active {
		x.last = time.AfterFunc(r.after, func() { x.cancel(errAfter) })
	}
	x.left = complete
	r.mu.Unlock()
	if complete {
		return err
	}
	<-x.ended // the guest's end says more than err
	return x.err
}

// interruptLate interrupts the guests whose response should have begun, and those that spin with a
// WebSocket. It repeats itself while there are others.
// A timer for each request would cost more.
func (r *requests) interruptLate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := time.Duration(math.MaxInt64)
	for x := range r.active {
		if x.webSocket != nil && r.process == nil {
			next = min(next, x.interruptSpinningLocked(r.limit))
			continue
		}
		if x.started.IsZero() || x.answered.Load() || x.left {
			continue
		}
		left := r.limit - time.Since(x.started)
		if left <= 0 {
			if left += x.upload.excused(); left > 0 {
				left = max(left, r.limit/30) // it doesn't shrink while the guest waits
			}
		}
		if left <= 0 {
			x.interruptLocked(rpc.Errorf(rpc.Timeout, "the response did not begin within %s (--run-timeout)", r.limit))
			continue
		}
		next = min(next, left)
	}
	if r.timed = next < math.MaxInt64; r.timed {
		time.AfterFunc(next, r.interruptLate)
	}
}

// close refuses further requests.
func (r *requests) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = false
}

// interrupt interrupts the guest of an exchange, unless it has ended.
func (r *requests) interrupt(x *exchange, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, active := r.active[x]; active {
		x.interruptLocked(cause)
	}
}

// interruptAll interrupts all guests.
func (r *requests) interruptAll(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		x.interruptLocked(cause)
	}
}
