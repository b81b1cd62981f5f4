package crypto

import (
	"bytes"
	"iter"
	"runtime"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// pieceSize is what the slowest hash or cipher does in less than a millisecond.
	pieceSize = 64 << 10
	// maxAtOnce limits the arguments of work that can't yield, so that it ends within a second.
	maxAtOnce = 128 << 20
)

// pieces splits data, and yields before each piece.
func pieces(r *native.Run, data []byte) iter.Seq[[]byte] {
	return func(next func([]byte) bool) {
		for piece := range slices.Chunk(data, pieceSize) {
			r.Yield()
			if !next(piece) {
				return
			}
		}
	}
}

// brief marks a function that takes a few milliseconds at most, whatever its arguments are.
func brief(f native.Function) native.Function {
	return func(c *native.Call) (any, error) {
		c.Yield()
		return f(c)
	}
}

// A gate limits how much work that can't be interrupted runs on the node. Such work keeps its place
// until it ends, even if its guest has ended. So guests that are stopped can't pile it up.
type gate struct{ places *share.Pool }

func newGate(size int) gate { return gate{share.NewPool(share.Limits{Size: size})} }

var (
	workers = newGate(runtime.GOMAXPROCS(0))
	// An RSA key can take seconds, for which signatures must not wait.
	generators = newGate(max(1, runtime.GOMAXPROCS(0)/2))
)

// apart runs a function that can't yield beside the guest, so that the guest can end before it. The
// function gets copies of the arguments, and no run.
func apart(g gate, f native.Function) native.Function {
	return func(c *native.Call) (any, error) {
		if size := sizeOf(c.Args); size > maxAtOnce {
			return nil, failed("this algorithm takes at most %d MiB at once, but got %d bytes: split the data", maxAtOnce>>20, size)
		}
		app := c.App()
		if err := g.enter(c.Run, app); err != nil {
			return nil, err
		}
		copied := &native.Call{Args: copyOf(c.Args)}
		var result any
		var failure error
		compute := c.Compute
		if g == generators {
			compute = c.ComputeLong
		}
		err := compute(func() {
			defer g.leave(app)
			result, failure = copied.Invoke(f)
		})
		if err != nil {
			return nil, err
		}
		return result, failure
	}
}

// apartIfLarge is for a function whose time depends on the size of its arguments.
func apartIfLarge(f native.Function) native.Function {
	small, large := brief(f), apart(workers, f)
	return func(c *native.Call) (any, error) {
		if sizeOf(c.Args) <= 2*pieceSize {
			return small(c)
		}
		return large(c)
	}
}

func (g gate) enter(r *native.Run, app string) error {
	r.Yield()
	if g.places.TryTake(app, 1) {
		return nil
	}
	inside, returned := false, false
	defer func() {
		if inside && !returned { // Block has ended the guest
			g.leave(app)
		}
	}()
	r.Block(func() { inside = g.places.Take(r.Ctx, app, 1) })
	returned = true
	if !inside {
		return r.Ctx.Err()
	}
	return nil
}

func (g gate) leave(app string) { g.places.Give(app, 1) }

func sizeOf(args []any) (size int) {
	for _, arg := range args {
		if b, ok := arg.([]byte); ok {
			size += len(b)
		}
	}
	return size
}

func copyOf(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		if b, ok := arg.([]byte); ok {
			args[i] = bytes.Clone(b)
		}
	}
	return args
}
