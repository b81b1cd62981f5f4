package agent

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
)

const (
	// longestSilence is the longest gap between two leaders' lists that still counts as continuous.
	// It covers six rounds of a leader, and an election.
	longestSilence = time.Minute
	// silenceShare shortens that gap if modules are kept for less than an hour.
	silenceShare = 4
	// While unreferenced modules take more than mostUnreferenced bytes, retired ones are only kept
	// for retiredFor. Frequent deploys would fill a small disk within an hour.
	mostUnreferenced = 64 << 20
	retiredFor       = time.Minute
)

// keeper tracks which modules are in use or were referenced recently, and deletes the others.
//
// Missing information doesn't mean that a module is unreferenced. Lists from leaders only count
// back to the last gap, and nothing is remembered across restarts. So a node that was away keeps
// all its modules for a while. The keeper uses the monotonic clock.
type keeper struct {
	store    *modulestore.Store
	keep     time.Duration // how long unreferenced modules are kept
	onDelete func()        // called for each deleted module

	// mu guards the fields below. It is held while a file is deleted, so that no use can begin in
	// between.
	mu     sync.Mutex
	uses   map[modulestore.Hash]int       // number of live instances and transfers
	wanted map[modulestore.Hash]time.Time // last reference
	heard  time.Time                      // last complete list from a leader
	since  time.Time                      // when the current time without gaps between lists started
	// listed has the modules that nobody has asked for since a leader listed them. They are retired
	// once leaders omit them. A module that was only pushed is never retired.
	listed map[modulestore.Hash]bool
}

func newKeeper(store *modulestore.Store, keep time.Duration) *keeper {
	return &keeper{store: store, keep: keep, onDelete: func() {}, uses: map[modulestore.Hash]int{},
		wanted: map[modulestore.Hash]time.Time{}, listed: map[modulestore.Hash]bool{}}
}

// use keeps a module from being deleted until release is called, and for a while afterwards.
func (k *keeper) use(h modulestore.Hash) (release func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.uses[h]++
	delete(k.listed, h)
	return func() { k.unuse(h) }
}

func (k *keeper) unuse(h modulestore.Hash) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted[h] = time.Now()
	if k.uses[h]--; k.uses[h] == 0 {
		delete(k.uses, h)
	}
}

// has reports whether a module is stored, and returns its size. The caller probably wants to use
// the module, so this counts as a reference.
func (k *keeper) has(h modulestore.Hash) (size int64, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if size, ok = k.store.Has(h); ok {
		k.wanted[h] = time.Now()
		delete(k.listed, h)
	}
	return size, ok
}

// hear adds a leader's list of referenced modules. If the list is complete, no other modules are
// referenced.
func (k *keeper) hear(referenced []modulestore.Hash, complete bool, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range referenced {
		k.wanted[h], k.listed[h] = now, true
	}
	if !complete {
		return
	}
	if k.silentLocked(now) {
		k.since = now
	}
	k.heard = now
}

// silentLocked reports whether the last complete list is too old.
func (k *keeper) silentLocked(now time.Time) bool {
	return k.heard.IsZero() || now.Sub(k.heard) > min(longestSilence, k.keep/silenceShare)
}

// idle returns the modules that have been unreferenced for long enough to be deleted.
func (k *keeper) idle(held []modulestore.Info, now time.Time) []modulestore.Hash {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.forgetLocked(held, now)
	var idle []modulestore.Hash
	var bytes int64
	var retired []modulestore.Info
	for _, m := range held {
		switch {
		case k.idleLocked(m.Hash, now, k.keep):
			idle = append(idle, m.Hash)
		case k.retiredLocked(m.Hash, now):
			retired = append(retired, m)
		case k.idleLocked(m.Hash, now, retiredFor):
			bytes += m.Size
		}
	}
	slices.SortFunc(retired, func(a, b modulestore.Info) int { return k.wanted[b.Hash].Compare(k.wanted[a.Hash]) })
	for _, m := range retired {
		if bytes += m.Size; bytes > mostUnreferenced {
			idle = append(idle, m.Hash)
		}
	}
	return idle
}

func (k *keeper) retiredLocked(h modulestore.Hash, now time.Time) bool {
	return k.listed[h] && k.idleLocked(h, now, retiredFor)
}

func (k *keeper) idleLocked(h modulestore.Hash, now time.Time, least time.Duration) bool {
	return k.uses[h] == 0 && !k.silentLocked(now) && now.Sub(k.since) >= least && now.Sub(k.wanted[h]) >= least
}

// forgetLocked drops what is known about modules that are no longer stored.
func (k *keeper) forgetLocked(held []modulestore.Info, now time.Time) {
	here := make(map[modulestore.Hash]struct{}, len(held))
	for _, m := range held {
		here[m.Hash] = struct{}{}
	}
	maps.DeleteFunc(k.wanted, func(h modulestore.Hash, at time.Time) bool {
		_, ok := here[h]
		return !ok && now.Sub(at) >= k.keep
	})
	maps.DeleteFunc(k.listed, func(h modulestore.Hash, _ bool) bool { return k.wanted[h].IsZero() })
}

// deleteIdle deletes a module unless it has been referenced since idle returned it.
func (k *keeper) deleteIdle(h modulestore.Hash, now time.Time) (deleted bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.idleLocked(h, now, k.keep) && !k.retiredLocked(h, now) {
		return false, nil
	}
	return true, k.deleteLocked(h)
}

// deleteUnused deletes a module unless it is in use.
func (k *keeper) deleteUnused(h modulestore.Hash) (deleted bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.uses[h] > 0 {
		return false, nil
	}
	return true, k.deleteLocked(h)
}

func (k *keeper) deleteLocked(h modulestore.Hash) error {
	if err := k.store.Remove(h); err != nil {
		return fmt.Errorf("delete: %w", err)
	}
	delete(k.wanted, h)
	k.onDelete()
	return nil
}
