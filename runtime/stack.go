package runtime

import (
	"errors"
	"reflect"
	"slices"

	"github.com/tetratelabs/wazero/api"
)

// A guest's call stack takes memory of the host. It is limited to the guest's memory limit, but not
// to less than leastStack. Go runs its own tests with 8 MiB.
const leastStack, mostStack = 1 << 20, 16 << 20

func stackLimit(memory uint64) int { return int(min(max(memory, leastStack), mostStack)) }

// errStack has the text of wazero's error for a stack that exceeds wazero's own limit.
var errStack = errors.New("wasm error: stack overflow")

var errStackOfChild = errors.New("the memory limit has no room for the call stack of a child: raise --memory")

// callStack is the call stack of a guest. Components have one for each of their functions that the
// host calls, and the host has one for each of their unfinished asynchronous calls. wazero doubles
// a stack when it is full, and never shrinks it.
type callStack struct {
	most   int             // bytes
	stacks []reflect.Value // wazero's slices
	held   int             // bytes of the host's stacks
	// portion has a pool only in a child, whose stack counts towards the memory limit of its family.
	portion portion
}

// hold counts memory of the host's stacks. A negative number releases it.
func (s *callStack) hold(bytes int) {
	if s.held += bytes; bytes > 0 {
		s.check()
	}
}

// watch finds the stack of a function that is about to be called.
func (s *callStack) watch(f api.Function) {
	if stack := stackOf(f); stack.IsValid() {
		s.stacks = append(s.stacks, stack)
	}
}

// unwatch forgets the stack of a function that won't be called again.
func (s *callStack) unwatch(f api.Function) {
	if stack := stackOf(f); stack.IsValid() {
		s.stacks = slices.DeleteFunc(s.stacks, func(other reflect.Value) bool { return other.UnsafeAddr() == stack.UnsafeAddr() })
	}
}

func stackOf(f api.Function) (stack reflect.Value) {
	if engine := reflect.Indirect(reflect.ValueOf(f)); engine.Kind() == reflect.Struct {
		return engine.FieldByName("stack")
	}
	return stack
}

// size returns the size of all stacks in bytes.
func (s *callStack) size() int {
	size := s.held
	for _, stack := range s.stacks {
		size += stack.Len()
	}
	return size
}

// check ends the guest if its stacks are too large.
func (s *callStack) check() {
	size := s.size()
	if size > s.most {
		panic(errStack)
	}
	if !s.portion.resize(uint64(size)) {
		panic(errStackOfChild)
	}
}
