package child

import (
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The standard streams of a child block it, as in Linux. After its run they don't, because Block
// would keep the rest of the run's state from being closed.

func (s *stream) reader(r *native.Run, by *member) io.Reader {
	if s.file != nil {
		return s.file.For(r)
	}
	return input{r, by, s.in}
}

func (s *stream) writer(r *native.Run, by *member) io.Writer {
	if s.file != nil {
		return s.file.For(r)
	}
	return output{r, by, s.out}
}

type input struct {
	run  *native.Run
	by   *member
	from *pipe
}

// Read implements [io.Reader].
func (i input) Read(b []byte) (int, error) {
	for len(b) > 0 {
		chunk, ended := i.from.read(i.by, len(b))
		if ended {
			return 0, io.EOF
		}
		if chunk != nil {
			return copy(b, chunk), nil
		}
		i.by.block(i.run, nil)
	}
	return 0, nil
}

type output struct {
	run *native.Run
	by  *member
	to  *pipe
}

// Write drops what nobody reads, because console.log must not throw. process.stdout reports it.
func (o output) Write(b []byte) (int, error) {
	for piece := range slices.Chunk(b, pipeBytes) {
		state, err := o.to.write(o.by, slices.Clone(piece))
		for state == full && err == nil && o.run.Ctx.Err() == nil {
			o.by.block(o.run, nil)
			state, err = o.to.write(o.by, nil)
		}
		if err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// outsideOutput is a stream of the main process. That of `wasmatrix exec` waits for its user.
type outsideOutput struct {
	run *native.Run
	to  io.Writer
}

// Write implements [io.Writer].
func (o outsideOutput) Write(b []byte) (n int, err error) {
	write := func() { n, err = o.to.Write(b) }
	if o.run.Ctx.Err() == nil {
		o.run.Block(write)
	} else {
		write()
	}
	return n, err
}
