package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/capability/kv/decimal"
)

// fsm applies the group's log to a working store. All decisions depend only on the log, including
// its timestamps, so all replicas decide alike.
type fsm struct {
	dir string
	log *slog.Logger

	// Only Raft's goroutine uses these fields.
	calls  *calls
	logged int64 // bytes of the log since the last snapshot

	clock atomic.Int64  // the newest time of a command, in Unix nanoseconds
	grown chan uint64   // holds a value when a snapshot is due
	broke chan struct{} // closed when the store is no longer writable

	pending *semaphore.Weighted // bytes of writes in flight

	mu    sync.RWMutex // guards the store pointer for readers
	store *working
}

var _ raft.BatchingFSM = (*fsm)(nil)

// newFSM returns an FSM with an empty store.
func newFSM(dir string, log *slog.Logger) (*fsm, error) {
	store, err := openWorking(dir)
	if err != nil {
		return nil, fmt.Errorf("open a working store: %w", err)
	}
	return &fsm{
		dir: dir, log: log, calls: newCalls(maxCalls), store: store,
		grown: make(chan uint64, 1), broke: make(chan struct{}), pending: semaphore.NewWeighted(maxPendingBytes),
	}, nil
}

// Broke implements [raftgroup.State].
func (f *fsm) Broke() <-chan struct{} { return f.broke }

// Due implements [raftgroup.State].
func (f *fsm) Due() <-chan uint64 { return f.grown }

// Close deletes the working store.
func (f *fsm) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.store.remove()
}

// Apply applies one entry.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in one transaction and returns an answer for each.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	answers := make([]any, len(logs))
	if f.isBroken() {
		for n := range answers {
			answers[n] = answer{Code: storeBroke}
		}
		return answers
	}
	err := f.store.Update(func(tx *bbolt.Tx) error {
		p := pageOf(tx)
		for n, l := range logs {
			answers[n] = answer{}
			if l.Type != raft.LogCommand {
				continue
			}
			a, err := f.apply(p, l)
			if err != nil {
				return err
			}
			answers[n] = a
			f.logged += int64(len(l.Data)) + entryOverhead
		}
		return nil
	})
	if err != nil {
		f.log.Error("could not write the store of replicated keys; rebuilding it", "err", err)
		close(f.broke) // calls, clock and usage are ahead of the store now and are discarded with it
		for n := range answers {
			answers[n] = answer{Code: storeBroke}
		}
		return answers
	}
	if f.logged >= max(snapshotBytes, f.store.usage.all()/2) {
		select {
		case f.grown <- trailingLogs:
		default: // there is already a value
		}
	}
	return answers
}

// entryOverhead is the size of a log entry without its command.
const entryOverhead = 256

func (f *fsm) isBroken() bool {
	select {
	case <-f.broke:
		return true
	default:
		return false
	}
}

// disorder is how far the timestamps of concurrent commands may be out of order. Within it, time
// stands still instead of running backwards. A larger difference means that a clock was changed,
// and the new time is accepted.
const disorder = time.Second

// reading returns the effective time for a clock reading, given the newest time so far.
func reading(newest, now int64) int64 {
	if now < newest && now >= newest-int64(disorder) {
		return newest
	}
	return now
}

// now returns the time that readers use to decide what has expired.
func (f *fsm) now() int64 { return reading(f.clock.Load(), time.Now().UnixNano()) }

// apply applies one command. An error is a failure of the store, never of the command.
func (f *fsm) apply(p page, l *raft.Log) (a answer, err error) {
	c, err := decode(l.Data)
	if err != nil {
		return answer{Code: refused}, nil //nolint:nilerr // the answer contains the error
	}
	if before, ok := f.calls.find(c.CallID); ok {
		if before.Print != c.print() {
			return answer{Code: otherCall}, nil
		}
		return before.Answer, nil
	}
	now := reading(f.clock.Load(), c.Now)
	f.clock.Store(now)
	if c.Op == opSweep {
		return f.sweep(p, now, int(c.Limit))
	}
	at := path(c.Provider, c.Bucket, c.Key)
	old, there := p.read(at, now)
	var grown, more int64
	if !there {
		old = record{}
		if grown, err = p.drop(at); err != nil { // there may be an expired record
			return a, err
		}
	}
	switch {
	case c.IfRevision != nil && *c.IfRevision != old.Revision:
		a = answer{Code: conflict, Number: old.Revision}
	case c.Op == opSet:
		a.Number = l.Index
		more, err = p.put(at, record{Revision: l.Index, Expires: expiresAfter(now, int64(c.TTL)), Value: c.Value})
	case c.Op == opDelete:
		if there {
			a.Number = 1
		}
		more, err = p.drop(at)
	case c.Op == opIncrement:
		text := old.Value
		if !there {
			text = []byte("0")
		}
		sum, wrong := decimal.Add(text, c.By)
		switch {
		case errors.Is(wrong, decimal.ErrOverflow):
			a.Code = overflow
		case wrong != nil:
			a.Code = notNumber
		default:
			a.Number = uint64(sum)
			more, err = p.put(at, record{Revision: l.Index, Expires: old.Expires, Value: fmt.Append(nil, sum)})
		}
	}
	if err != nil {
		return a, err
	}
	f.store.usage.applied(c.CallID, scope{c.Provider, c.Bucket}, grown+more)
	f.calls.add(call{ID: c.CallID, Print: c.print(), Answer: a})
	return a, nil
}

func (f *fsm) sweep(p page, now int64, most int) (a answer, err error) {
	for _, path := range p.expired(now, most) {
		grown, err := p.drop(path)
		if err != nil {
			return a, err
		}
		at, _, _ := split(path)
		f.store.usage.applied(CallID{}, at, grown)
		a.Number++
	}
	return a, nil
}

// usage returns how much is stored.
func (f *fsm) usage() *usage {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.usage
}

// view calls fn with a read transaction on the store.
func (f *fsm) view(fn func(p page) error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.View(func(tx *bbolt.Tx) error { return fn(pageOf(tx)) })
}

// expiredKeys reports whether there are expired keys to remove.
func (f *fsm) expiredKeys() bool {
	var due bool
	err := f.view(func(p page) error {
		due = len(p.expired(f.now(), 1)) > 0
		return nil
	})
	return err == nil && due
}
