package agent

import (
	"cmp"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// A process is stuck after stuckRequests in a row have each waited in vain for at least stuckWait.
	stuckRequests, stuckWait = 3, time.Second
	// stuckFor is how long it counts as stuck without further requests.
	stuckFor = 10 * time.Minute
)

// unanswered describes the requests that have ended without a response, since a process last began
// one. A request that still waits proves nothing, because it may be a long poll.
type unanswered struct {
	answered    time.Time // when the last response began
	count       int
	first, last time.Time // when the first one began to wait, and when the last one ended
	path        string    // of the first one
	notPolls    bool      // they are more than long polls that their clients have ended
}

// noteResponse reports whether the response of an exchange has begun. If so, it forgets the
// requests before that.
func (u *unanswered) noteResponse(x *exchange) bool {
	if !x.answered.Load() {
		return false
	}
	if x.began.After(u.answered) && !x.isCheck() {
		*u = unanswered{answered: x.began}
	}
	return true
}

// noteEnd is called when an exchange has ended.
func (u *unanswered) noteEnd(x *exchange) {
	if x.isCheck() || u.noteResponse(x) {
		return
	}
	now, path := cmp.Or(x.departed, time.Now()), x.request.URL.Path
	if x.blobStatus != 0 { // the node sends that response later
		*u = unanswered{answered: now}
		return
	}
	waited := min(now.Sub(x.started), now.Sub(u.answered))
	if waited < stuckWait || x.over() == nil || x.upload != nil { // the process may have waited for the upload
		return
	}
	if now.Sub(u.last) > stuckFor {
		*u = unanswered{answered: u.answered, first: now.Add(-waited), path: path}
	}
	u.count, u.last = u.count+1, now
	u.notPolls = u.notPolls || failureCode(x.over()) == rpc.Timeout || path != u.path || path == x.request.Pattern
}

// isCheck reports whether the node itself has sent the request. A stuck process may pass its check.
func (x *exchange) isCheck() bool {
	_, own := x.ResponseWriter.(*statusOnly)
	return own
}

// isStuck reports whether requests have waited in vain for as long as a response may take, while
// the process has answered none.
func (r *requests) isStuck() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := &r.unanswered
	if u.count == 0 {
		return false
	}
	for x := range r.active { // streams and WebSockets
		u.noteResponse(x)
	}
	return u.count >= stuckRequests && u.notPolls && time.Since(u.last) < stuckFor &&
		u.last.Sub(u.first) >= cmp.Or(r.limit, fact.DefaultResponseTime)
}

// stuckProcesses returns the ids of the processes that answer no requests.
func (a *Agent) stuckProcesses() (ids []string) {
	for _, i := range a.running() {
		if r := i.requests.Load(); r != nil && r.process != nil && r.isStuck() {
			ids = append(ids, i.id)
		}
	}
	return ids
}
