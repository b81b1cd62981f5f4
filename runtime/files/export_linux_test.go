package files

import "pgregory.net/rapid"

// Twins lends the comparison with Linux to the tests that need package volume, which imports this
// one.
type Twins struct{ twins }

func NewTwins(rt *rapid.T, dir string) *Twins { return &Twins{twins{T: rt, dir: dir}} }

func (w *Twins) Use(guest *File) { w.guest = guest }
func (w *Twins) Step()           { w.step() }
func (w *Twins) Compare()        { w.compare() }
func (w *Twins) Finish(f *FS)    { w.finish(f) }
func (w *Twins) Purge()          { purge(w.T, w.guest) }

var PackDir = packDir
