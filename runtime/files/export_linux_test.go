package files

import (
	"slices"

	"pgregory.net/rapid"
)

// Twins lends the comparison with Linux to the tests that need package volume, which imports this
// one.
type Twins struct{ twins }

func NewTwins(rt *rapid.T, dir string) *Twins { return &Twins{twins{T: rt, dir: dir}} }

func (w *Twins) Use(guest *File) { w.guest = guest }
func (w *Twins) Step()           { w.step() }
func (w *Twins) Compare()        { w.compare() }
func (w *Twins) Finish(f *FS)    { w.finish(f) }
func (w *Twins) Purge()          { purge(w.T, w.guest) }

// CloseAllOf closes the files of a guest that is about to end, on Linux only.
func (w *Twins) CloseAllOf(f *FS) {
	w.open = slices.DeleteFunc(w.open, func(file twinFile) bool {
		return file.guest.fs == f && file.linux.Close() == nil
	})
}

// CloseDeletedShippedFiles closes those files, of which each guest has a copy of its own.
func (w *Twins) CloseDeletedShippedFiles() {
	for n, file := range slices.Backward(w.open) {
		if file.guest.node.stored == 0 && file.guest.node.links == 0 {
			w.change(n, closeFile)
		}
	}
}

var PackDir = packDir
