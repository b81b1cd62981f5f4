package agent

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
)

// shortUpload is the size up to which the ingress has a body before a guest starts.
const shortUpload = 64 << 10

// upload is a long body of a request. It measures how long the guest waits for its client, which
// doesn't count against the time limit. The ingress ends clients that are too slow.
type upload struct {
	io.ReadCloser

	of    *exchange
	began time.Time
	// overtime is set once the request has lasted longer than the limit. It may then be ended for its
	// memory, like a stream.
	overtime atomic.Bool

	mu     sync.Mutex // guards the fields below; a leaf
	since  time.Time  // when the current read began; zero if there is none
	waited time.Duration
	told   bool
}

// Read implements [io.Reader].
func (u *upload) Read(p []byte) (int, error) {
	began := time.Now()
	u.mu.Lock()
	u.since = began
	u.mu.Unlock()
	n, err := u.ReadCloser.Read(p)
	u.mu.Lock()
	tell := errors.Is(err, fact.ErrSlowClient) && !u.told
	u.since, u.waited, u.told = time.Time{}, u.waited+time.Since(began), u.told || tell
	if u.mu.Unlock(); tell {
		u.of.remark(err.Error())
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// excused returns how long the guest has waited so far, for a request that has reached the limit.
// u may be nil.
func (u *upload) excused() time.Duration {
	if u == nil {
		return 0
	}
	u.overtime.Store(true)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.since.IsZero() {
		return u.waited
	}
	return u.waited + time.Since(u.since)
}
