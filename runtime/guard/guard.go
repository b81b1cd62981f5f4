package guard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// key is the same type as GuardPages in the patched package experimental, which stock builds lack.
type key = struct{ WazeroGuardPages struct{} }

// With returns a context with which modules are compiled for guard pages, or with bounds checks.
func With(ctx context.Context, guarded bool) context.Context {
	return context.WithValue(ctx, key{}, guarded)
}

// In reports whether a context asks for guard pages.
func In(ctx context.Context) bool {
	guarded, _ := ctx.Value(key{}).(bool)
	return guarded
}

// Room limits the number of spaces. Its methods are safe for concurrent use.
type Room struct {
	Most  int64
	taken atomic.Int64
}

// OfProcess returns the room that all engines of this process share, or why it has none.
var OfProcess = sync.OnceValues(func() (*Room, error) {
	most, err := mostSpaces()
	if err != nil {
		return nil, err
	}
	if patch.Name() == "" {
		return nil, errors.New("this binary has the stock compiler")
	}
	r := &Room{Most: most}
	trial, err := r.Reserve(1)
	if err != nil {
		return nil, err
	}
	trial[0].Release()
	return r, nil
})

// Taken returns the number of spaces that exist.
func (r *Room) Taken() int64 { return r.taken.Load() }

// Reserve returns all of count spaces, or none.
func (r *Room) Reserve(count int) (spaces []*Space, err error) {
	for len(spaces) < count && err == nil {
		s := &Space{room: r}
		if r.taken.Add(1) > r.Most {
			err = fmt.Errorf("this process has room for %d memories with guard pages", r.Most)
		} else if s.all, err = reserve(); err != nil {
			err = fmt.Errorf("reserve address space: %w", err)
		}
		spaces = append(spaces, s)
	}
	if err == nil {
		return spaces, nil
	}
	for _, s := range spaces {
		s.Release()
	}
	return nil, err
}

// Space is the address space of one memory. At first, none of it can be accessed.
type Space struct {
	room *Room
	all  []byte
	size uint64
}

// Bytes returns the start of the space. The slice has a capacity even if it is empty, because
// guests take their base from it.
func (s *Space) Bytes(length uint64) []byte { return s.all[:length:max(length, 1)] }

// Resize allows access to exactly the first bytes. Pages keep their content while they are guarded.
// After an error, a space that should have shrunk must not be used.
func (s *Space) Resize(size uint64) error {
	if size == s.size {
		return nil
	}
	changed, grows := s.all[min(size, s.size):max(size, s.size)], size > s.size
	if err := allow(changed, grows); err != nil {
		// The kernel may have changed a part.
		return fmt.Errorf("move the guard pages of a memory: %w", errors.Join(err, allow(changed, false)))
	}
	s.size = size
	return nil
}

// Release returns the space to its room. It must be called once.
func (s *Space) Release() {
	release(s.all)
	s.room.taken.Add(-1)
}
