package jsfs

import (
	"io"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Lent is a descriptor that a parent keeps open for its child. As after dup, it shares its position
// with the original, which the parent may close.
type Lent struct {
	file   *file
	number int // among the parent's descriptors
}

// Lend copies a descriptor. The copy ends with [Lent.Close], or with the parent's run.
func Lend(parent *native.Run, fd int) (*Lent, error) {
	all := native.State[descriptors](parent)
	f := all.All[fd-firstDescriptor]
	if f == nil {
		return nil, native.Coded("EBADF", "the descriptor %d in the option stdio isn't open; close it only after the child's start", fd)
	}
	parent.Files()
	f.users++
	return &Lent{f, all.Add(f)}, nil
}

// Close must be called by the parent.
func (l *Lent) Close(parent *native.Run) {
	parent.Files()
	native.State[descriptors](parent).remove(l.number)
}

// For returns the file as a stream of a child, for use in functions of the host.
func (l *Lent) For(child *native.Run) io.ReadWriter { return borrowed{child, l.file} }

type borrowed struct {
	by   *native.Run
	file *file
}

// Read implements [io.Reader].
func (b borrowed) Read(to []byte) (int, error) {
	b.by.Files()
	n, err := b.file.read(to, -1)
	if n == 0 && err == nil && len(to) > 0 {
		return 0, io.EOF
	}
	return coded(n, err)
}

// Write implements [io.Writer].
func (b borrowed) Write(from []byte) (int, error) {
	if b.by.Ctx.Err() != nil { // a run that is over can't wait for its turn with the files
		return 0, errDescriptor
	}
	b.by.Files()
	return coded(b.file.write(b.by.Ctx, from, -1))
}
