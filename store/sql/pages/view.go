package pages

import (
	"errors"
	"slices"
)

// View shows a file as it was at one moment, until it is closed.
type View struct {
	file *File
	*generation
}

// generation is shared by the views of one state. Before a block is overwritten, it is saved in the
// newest generation, unless that has it already. So a view finds a block in the first generation
// from its own on that has it, or else in the file.
type generation struct {
	State State

	views int
	saved set
	lost  error // why the views can't be read
}

// ErrTooOld is returned by a view when too much has changed since it was opened.
var ErrTooOld = errors.New("too much has changed since the transaction began to read")

// leastSaved is how many blocks the views of even a small file may need.
const leastSaved = 64 << 20 / BlockSize

// View returns a view of the current state.
func (f *File) View() View {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.generations); n == 0 || f.generations[n-1].State != f.now {
		f.generations = append(f.generations, &generation{State: f.now, saved: set{dir: f.dir}})
	}
	g := f.generations[len(f.generations)-1]
	g.views++
	return View{f, g}
}

// Size implements [Reader].
func (v View) Size() int64 { return v.State.Size }

// ReadBlock implements [Reader].
func (v View) ReadBlock(n uint32, offset int, to []byte) error {
	f := v.file
	f.mu.RLock()
	defer f.mu.RUnlock()
	if v.lost != nil {
		return v.lost
	}
	if err := f.Damage(); err != nil {
		return err
	}
	if n >= Blocks(v.State.Size) {
		clear(to)
		return nil
	}
	for _, g := range f.generations[slices.Index(f.generations, v.generation):] {
		if ok, err := g.saved.read(n, offset, to); ok {
			return err
		}
	}
	if at, waits := f.deferred.find(n); waits && f.deferred.follows(v.generation) {
		whole := spareBlock()
		defer spare.Put(whole)
		err := f.readEarlierLocked(at, whole[:])
		copy(to, whole[offset:])
		return err
	}
	return f.readLocked(n, offset, to)
}

// Close ends the view. Call it once.
func (v View) Close() {
	f := v.file
	f.mu.Lock()
	defer f.mu.Unlock()
	if v.views--; v.views > 0 || v.lost != nil {
		return
	}
	at := slices.Index(f.generations, v.generation)
	f.generations = slices.Delete(f.generations, at, at+1)
	if at > 0 {
		if err := f.generations[at-1].inherit(v.generation); err != nil {
			f.dropViewsLocked(at, err)
		}
	}
	_ = v.saved.close() // nothing in it is needed
}

// inherit takes the blocks that it needs from the next generation.
func (g *generation) inherit(next *generation) error {
	var block [BlockSize]byte
	for n := range next.saved.numbers {
		if g.saved.has(n) || n >= Blocks(g.State.Size) {
			continue
		}
		if _, err := next.saved.read(n, 0, block[:]); err != nil {
			return err
		}
		if err := g.saved.write(n, 0, block[:]); err != nil {
			return err
		}
	}
	return nil
}

// saveLocked keeps a block for the open views. If that fails, they fail instead of the transaction.
func (f *File) saveLocked(n uint32) {
	f.settleBlockLocked(n)
	f.saveForLocked(len(f.generations), n, func(to []byte) error { return f.readLocked(n, 0, to) })
}

// saveForLocked keeps a block for so many of the oldest generations.
func (f *File) saveForLocked(count int, n uint32, read func(to []byte) error) {
	if count == 0 {
		return
	}
	g := f.generations[count-1]
	if n >= Blocks(g.State.Size) || g.saved.has(n) {
		return
	}
	whole := spareBlock()
	defer spare.Put(whole)
	err := read(whole[:])
	if err == nil {
		err = g.saved.write(n, 0, whole[:])
	}
	if err != nil {
		f.dropViewsLocked(count, err)
	}
}

// limitViewsLocked ends the oldest views if all together need more than twice the database's size.
func (f *File) limitViewsLocked() {
	var saved, limit uint32
	for _, g := range f.generations {
		limit = max(limit, leastSaved, 2*Blocks(g.State.Size))
	}
	for at, g := range slices.Backward(f.generations) {
		if saved += g.saved.used; saved > limit {
			f.dropViewsLocked(at+1, ErrTooOld)
			return
		}
	}
}

// dropViewsLocked ends the oldest generations.
func (f *File) dropViewsLocked(count int, why error) {
	for _, g := range f.generations[:count] {
		g.lost = why
		_ = g.saved.close() // nothing in it is needed
	}
	f.generations = slices.Delete(f.generations, 0, count)
}
