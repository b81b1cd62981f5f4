package pages

// Watch records which blocks of a file are written. The other blocks can be compared with those of
// any replica that is at a transaction between the beginning of the watch and the present.
type Watch struct {
	file *File

	// The file's lock guards these fields.
	written map[uint32]bool
	least   uint32 // the fewest blocks that the file has had
}

// Watch begins a watch. A file has one at a time.
func (f *File) Watch() *Watch {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watch = &Watch{file: f, written: map[uint32]bool{}, least: Blocks(f.now.Size)}
	return f.watch
}

// Decide asks for the right checksum of each block that wasn't written during the watch. If that is
// another one, the block is bad. If it is [Unknown], the block is disputed until a later decision.
// Decide reports whether all blocks got a checksum.
func (w *Watch) Decide(right func(n, own uint32, disputed bool) uint32) (all bool) {
	f := w.file
	f.mu.Lock()
	defer f.mu.Unlock()
	all, changed := true, false
	for n := range w.least {
		if w.written[n] || f.closed {
			continue
		}
		own, disputed := f.checksums[n], f.faults.disputed[n] // the write lock excludes those who add faults
		checksum := right(n, own, disputed)
		if disputed != (checksum == Unknown) {
			f.faults.set(&f.faults.disputed, n, !disputed)
		}
		switch checksum {
		case Unknown:
			all = false
			f.faults.raise(f.damagef("the voters differ in block %d, and no version has a majority", n))
		case own:
		default:
			changed = true
			f.setChecksumLocked(n, checksum)
			_ = f.faults.add(n, f.damagef("block %d differs from that of the other voters", n)) // readers get the error
		}
	}
	if changed { // views and SQLite's caches may have the wrong blocks
		f.keepFirstLocked(nil)
		f.now.Epoch++
		f.showLocked()
		f.dropViewsLocked(len(f.generations), f.Damage())
	}
	return all
}

// Close ends the watch.
func (w *Watch) Close() {
	w.file.mu.Lock()
	defer w.file.mu.Unlock()
	w.file.watch = nil
}
