package pages

import (
	"cmp"
	"os"
	"slices"
	"sync"
)

// Branch is a database that begins as a base, and keeps its own transactions in memory or in a
// temporary file. Like a [File], it has views that block no transaction. It is safe for concurrent
// use.
type Branch struct {
	dir string

	mu    sync.RWMutex // guards the fields below, and the views
	now   *Changes
	state State         // without a sum
	views []*BranchView // oldest first
	lost  error         // why nothing can be read
}

// NewBranch returns a branch of a base, which is nil for an empty one. dir is for temporary files.
func NewBranch(base Reader, dir string) *Branch {
	now := NewChanges(base, dir)
	return &Branch{dir: dir, now: now, state: State{Size: now.Size()}}
}

// State returns the current state.
func (b *Branch) State() State {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.state
}

// Memory returns how many bytes of its own blocks the branch holds in memory.
func (b *Branch) Memory() int64 {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return int64(len(b.now.written.memory)) * BlockSize
}

// Apply adds a transaction. replaces is as in [Commit]. Before it writes, it calls room with the
// most bytes that it may need. After any other error than that of room, all reads fail.
func (b *Branch) Apply(c *Changes, replaces bool, room func(bytes int64) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost != nil {
		return b.lost
	}
	changed := c.Written()
	if c.size < b.state.Size { // blocks of the base outlast a cut
		own := b.now.Written()
		first, _ := slices.BinarySearch(own, Blocks(c.size))
		changed = append(changed, own[first:]...)
	}
	if err := room(int64(c.Len()+len(b.views)*len(changed)) * BlockSize); err != nil {
		return err
	}
	for _, v := range b.views {
		if b.lost = v.saveLocked(changed); b.lost != nil {
			return b.lost
		}
	}
	if b.lost = b.now.Add(c); b.lost != nil {
		return b.lost
	}
	b.state.Size = c.size
	b.state.Transactions++
	if replaces {
		b.state.Epoch++
	}
	return nil
}

// Close frees the blocks. Later reads fail.
func (b *Branch) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lost = cmp.Or(b.lost, os.ErrClosed)
	_ = b.now.Close() // nothing in it is needed
}

// BranchView shows a branch as it was at one moment, until it is closed.
type BranchView struct {
	State State

	branch *Branch
	users  int
	saved  set // the blocks that were overwritten since
}

// View returns a view of the current state.
func (b *Branch) View() *BranchView {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.views); n == 0 || b.views[n-1].State != b.state {
		b.views = append(b.views, &BranchView{State: b.state, branch: b, saved: set{dir: b.dir}})
	}
	v := b.views[len(b.views)-1]
	v.users++
	return v
}

// Size implements [Reader].
func (v *BranchView) Size() int64 { return v.State.Size }

// ReadBlock implements [Reader].
func (v *BranchView) ReadBlock(n uint32, offset int, to []byte) error {
	b := v.branch
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.lost != nil {
		return b.lost
	}
	if n >= Blocks(v.State.Size) {
		clear(to)
		return nil
	}
	if ok, err := v.saved.read(n, offset, to); ok {
		return err
	}
	return b.now.ReadBlock(n, offset, to)
}

// saveLocked keeps blocks that are about to change.
func (v *BranchView) saveLocked(numbers []uint32) error {
	whole := spareBlock()
	defer spare.Put(whole)
	for _, n := range numbers {
		if n >= Blocks(v.State.Size) || v.saved.has(n) {
			continue
		}
		if err := v.branch.now.ReadBlock(n, 0, whole[:]); err != nil {
			return err
		}
		if err := v.saved.write(n, 0, whole[:]); err != nil {
			return err
		}
	}
	return nil
}

// Close ends the view. Call it once for each call of [Branch.View].
func (v *BranchView) Close() {
	b := v.branch
	b.mu.Lock()
	defer b.mu.Unlock()
	if v.users--; v.users == 0 {
		b.views = slices.DeleteFunc(b.views, func(other *BranchView) bool { return other == v })
		_ = v.saved.close() // nothing in it is needed
	}
}
