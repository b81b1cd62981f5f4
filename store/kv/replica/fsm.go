package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
	"github.com/wasmatrix/wasmatrix/store/kv/lease"
)

// fsm applies the group's log to a working store. All decisions depend only on the log, including
// its timestamps, so all replicas decide alike.
type fsm struct {
	dir    string
	log    *slog.Logger
	damage *damage.List
	host   *clock.Clock // for reads, and for the commands that this node proposes

	// Only Raft's goroutine uses these fields.
	calls   *calls
	backlog backlog

	store    atomic.Pointer[working]
	clock    atomic.Int64  // the newest time of a command, in Unix nanoseconds
	grown    chan uint64   // holds a value when a snapshot is due
	broke    chan struct{} // closed when the store is damaged or not writable
	breaking sync.Once
	digests  digests
	sent     transfers

	applying sync.Mutex // held while the store and the history change
	past     past

	pending *share.Pool // bytes of writes in flight
	leases  *lease.Keeper
}

var _ raft.BatchingFSM = (*fsm)(nil)

// newFSM returns an FSM with an empty store.
func newFSM(dir string, log *slog.Logger, damaged *damage.List, host *clock.Clock) (*fsm, error) {
	store, err := openWorking(dir)
	if err != nil {
		return nil, fmt.Errorf("open a working store: %w", err)
	}
	f := &fsm{
		dir: dir, log: log, damage: damaged, host: host, calls: newCalls(maxCalls), leases: lease.New(),
		grown: make(chan uint64, 1), broke: make(chan struct{}), pending: share.NewPool(share.Limits{Size: maxPendingBytes}),
	}
	f.store.Store(store)
	return f, nil
}

// Broke implements [raftgroup.State].
func (f *fsm) Broke() <-chan struct{} { return f.broke }

// Due implements [raftgroup.State].
func (f *fsm) Due() <-chan uint64 { return f.grown }

// Close deletes the working store.
func (f *fsm) Close() error {
	f.past.close()
	return f.store.Load().file.remove()
}

// Apply applies one entry.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries and returns an answer for each.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	answers := make([]any, len(logs))
	for n, l := range logs {
		answers[n] = f.applyEntry(l)
	}
	if keep, due := f.backlog.due(f.usage().all(), f.sent.recent()); due {
		select {
		case f.grown <- keep:
		default: // there is already a value
		}
	}
	return answers
}

func (f *fsm) applyEntry(l *raft.Log) (a answer) {
	if f.isBroken() {
		return answer{Code: storeBroke}
	}
	f.applying.Lock()
	defer f.applying.Unlock()
	w := f.store.Load()
	if l.Type == raft.LogCommand {
		var err error
		if a, err = f.apply(w, l); err != nil {
			f.fail(err)
			return answer{Code: storeBroke}
		}
		f.backlog.add(l)
		f.past.record(l.Index, f.clock.Load())
	}
	f.digests.add(mark{l.Index, w.digest})
	return a
}

// workingPart is the name of the working store in the list of damaged parts.
const workingPart = "the working store"

// errBroken is returned to readers until the store has been rebuilt.
var errBroken = errors.New("this node is rebuilding its store")

// fail gives up the store. The group then opens a new state.
func (f *fsm) fail(err error) {
	f.breaking.Do(func() {
		f.log.Error("the store of replicated keys has failed; rebuilding it", "err", err)
		if damage.Is(err) {
			f.damage.Found(workingPart, err)
		}
		close(f.broke)
	})
}

func (f *fsm) isBroken() bool { return wake.Closed(f.broke) }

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
func (f *fsm) now() int64 { return reading(f.clock.Load(), f.host.Now().UnixNano()) }

// apply applies one command. An error is a failure of the store, never of the command.
func (f *fsm) apply(w *working, l *raft.Log) (a answer, err error) {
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
		return f.sweep(w, now, int(c.Limit))
	}
	at := path(c.Provider, c.Bucket, c.Key)
	s, err := w.find(at)
	if err != nil {
		return a, err
	}
	var old *record
	if s.live(now) {
		old = &s.record
	}
	a, next := decide(&c, old, l.Index, now)
	if next != old || next == nil && s.stored {
		f.past.note(scope{c.Provider, c.Bucket}, c.Key, s.record)
	}
	grown := -s.size(c.Key)
	switch next {
	case nil:
		err = w.put(s, nil)
	case old:
		grown = 0
	default:
		grown += capability.KeySize(c.Key, len(next.Value))
		err = w.put(s, appendEntry(nil, at, *next))
	}
	if err != nil {
		return a, err
	}
	if next != old {
		w.usage.reweigh(scope{c.Provider, c.Bucket}, s.Value, next)
	}
	w.usage.applied(c.CallID, scope{c.Provider, c.Bucket}, grown)
	f.calls.add(call{ID: c.CallID, Print: c.print(), Answer: a})
	return a, nil
}

// decide returns the answer to a write, and the key's record after it. nil stands for no key.
func decide(c *command, old *record, index uint64, now int64) (answer, *record) {
	was := record{Value: []byte("0")}
	if old != nil {
		was = *old
	}
	switch {
	case c.IfRevision != nil && *c.IfRevision != was.Revision:
		return answer{Code: conflict, Number: was.Revision}, old
	case c.Op == opSet:
		return answer{Number: index}, &record{Revision: index, Expires: expiresAfter(now, int64(c.TTL)), Value: c.Value}
	case c.Op == opDelete && old == nil:
		return answer{}, nil
	case c.Op == opDelete:
		return answer{Number: 1}, nil
	}
	sum, err := decimal.Add(was.Value, c.By)
	switch {
	case errors.Is(err, decimal.ErrOverflow):
		return answer{Code: overflow}, old
	case err != nil:
		return answer{Code: notNumber}, old
	}
	return answer{Number: uint64(sum)}, &record{Revision: index, Expires: was.Expires, Value: fmt.Append(nil, sum)}
}

func (f *fsm) sweep(w *working, now int64, most int) (a answer, err error) {
	paths, err := w.expired(now, most)
	if err != nil {
		return a, err
	}
	for _, path := range paths {
		s, err := w.find(path)
		if err != nil {
			return a, err
		}
		at, key, _ := split(path)
		w.usage.applied(CallID{}, at, -s.size(key)) // first, so a write that finds no expired key finds its room
		if err := w.put(s, nil); err != nil {
			return a, err
		}
		// No restore brings an expired key back, and a segment couldn't hold the values of a sweep.
		f.past.note(at, key, record{Revision: s.Revision, Expires: s.Expires})
	}
	f.backlog.swept += int64(len(paths))
	return answer{Number: uint64(len(paths))}, nil
}

// usage returns how much is stored.
func (f *fsm) usage() *usage { return f.store.Load().usage }

// view lets fn read the store. If fn finds damage, view gives up the store and returns errBroken.
func (f *fsm) view(fn func(*working) error) error {
	if f.isBroken() { // it may lack writes
		return errBroken
	}
	return f.checked(fn(f.store.Load()))
}

// checked gives up the store if the error of a read says that it is damaged.
func (f *fsm) checked(err error) error {
	if !damage.Is(err) {
		return err
	}
	f.fail(err)
	return errBroken
}

// expiredKeys reports whether there are expired keys to remove. None are while the time is in
// doubt: a sweep with an earlier time than the writes around it would spoil the history's times.
func (f *fsm) expiredKeys() bool {
	now := f.host.Now()
	return !f.isBroken() && now.Sub(f.host.Limit(now)) <= disorder && f.store.Load().hasExpired(f.now())
}
