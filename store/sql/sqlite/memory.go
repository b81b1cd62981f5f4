package sqlite

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"reflect"
	"runtime/debug"
	"sync"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

const (
	// freeMemory is enough for a connection's cache and usual statements. What it needs beyond that
	// counts against its budget, which is maxMemory, too.
	freeMemory = 6<<20 + stacks
	maxMemory  = 256 << 20
	// openMemory is about what a new connection takes.
	openMemory = 1 << 20
	// stackSize is enough for statements at SQLite's limits. Only the used part takes memory.
	stackSize = 2 << 20
	// stacks includes the library's own stack, which stays unused.
	stacks = stackSize + 512<<10
	// stackGuard is larger than any frame, and a multiple of the size of pages.
	stackGuard = 64 << 10
	// stopAfter is how long SQLite may take to notice that a statement was canceled.
	stopAfter = 500 * time.Millisecond
)

var errMemory = capability.Errorf(capability.Exhausted,
	"the statements of this database need more than %d MiB of memory; work with smaller values or fewer rows at once", maxMemory>>20)

// memory is the sandbox in which SQLite runs. It grows, and never shrinks.
type memory struct {
	env     *sqlite3.ExtEnv
	handle  int32 // the address of SQLite's connection
	budget  *Budget
	result  int64 // bytes of the rows that the current statement has returned
	charged int64
	guard   []byte // below the stack; nil for none

	account *ram.Account
	held    int64 // by the account
}

// ChargeTo charges the budget's connections to an app in the node's budget. It returns b.
func (b *Budget) ChargeTo(node *ram.Budget, app string) *Budget {
	b.node, b.app = node, app
	return b
}

// GiveWay makes statements fail instead of waiting for the node's memory, since a wait can end the
// guests of a larger app. refused gets the cause, and returns the statement's error.
func (b *Budget) GiveWay(refused func(error) error) { b.refused = refused }

// open waits until the node has memory for a new connection.
func (m *memory) open(ctx context.Context) error {
	m.account = m.budget.node.Open(ram.Use{App: m.budget.app, For: ram.Databases})
	return m.take(ctx, openMemory)
}

func (m *memory) take(ctx context.Context, size int64) error {
	if m.budget.refused != nil {
		if !m.account.Try(size - m.held) {
			return m.budget.refused(m.account.Refuse(size - m.held))
		}
	} else if err := m.account.Take(ctx, size-m.held); err != nil {
		return cmp.Or[error](ctx.Err(), capability.Errorf(capability.Exhausted, "%v", err))
	}
	m.held = size
	return nil
}

// size returns about how many bytes of the node's memory the connection takes.
func (m *memory) size() int64 { return max(int64(len(m.env.Buf))+m.result-stacks, openMemory) }

// await holds up a statement with a large result, until the node has the memory.
func (m *memory) await(ctx context.Context, cpu *computing) error {
	if m.charged == 0 {
		return nil
	}
	return m.awaitSize(ctx, cpu, m.size())
}

// awaitSize waits until the node has memory for a size of the connection. Others compute meanwhile,
// since they may hold that memory.
func (m *memory) awaitSize(ctx context.Context, cpu *computing, size int64) error {
	if size <= m.held {
		return nil
	}
	if m.account.Try(size - m.held) {
		m.held = size
		return nil
	}
	if cpu.hasPlace {
		cpu.pause()
		defer cpu.resume()
	}
	return m.take(ctx, size)
}

// settle charges the node after a statement, which may have committed and so must not fail.
func (m *memory) settle() {
	size := m.size()
	m.account.Add(size - m.held)
	m.held = size
}

// find gets access to the memory. The library shows it only to extensions.
func (m *memory) find(db *sqlite3.Conn) error {
	err := sqlite3.ExtensionInit(db, //nolint:staticcheck // its successor needs a later version of the language
		func(env *sqlite3.ExtEnv) finder { m.env = env; return finder{m} },
		func() (_, _, _, _ int64) { return 0, 0, 0, 0 })
	if err != nil {
		return err
	}
	const probe = 0x5a5a5a5a5a
	if m.setChanges(probe); db.Changes() != probe {
		return errors.New("this version of SQLite keeps its count of changes in an unknown place")
	}
	return nil
}

// finder is an extension that only notes its connection.
type finder struct{ memory *memory }

func (f finder) Xsqlite3_extension_init(handle, _, _ int32) int32 {
	f.memory.handle = handle
	return 0
}

// changesAt is where a connection of SQLite keeps the result of changes().
const changesAt = 104

// setChanges sets the result of changes(), for which SQLite has no call. Replacing the function
// isn't enough, because triggers save and restore the count.
func (m *memory) setChanges(n int64) {
	binary.LittleEndian.PutUint64(m.env.Buf[m.handle+changesAt:], uint64(n))
}

func (m *memory) pointerAt(address int32) int32 {
	return int32(binary.LittleEndian.Uint32(m.env.Buf[address:]))
}

// isCalledBySchema reports whether a call of a function is part of an index, a CHECK or a generated
// column. SQLite has its own instruction for those, and no function that tells.
func (m *memory) isCalledBySchema(call int32) bool {
	const programAt, positionAt, instructionsAt, instructionSize, pureFunc = 12, 16, 104, 20, 66
	program := m.pointerAt(call + programAt)
	return program != 0 && m.env.Buf[m.pointerAt(program+instructionsAt)+m.pointerAt(call+positionAt)*instructionSize] == pureFunc
}

// enlargeStack replaces the library's stack of 512 KiB, which ends before SQLite's own limits.
// An overflow must not reach the heap, so that needs a system that can protect memory.
func (m *memory) enlargeStack() {
	bottom := int(m.env.New(stackSize))
	guard := m.env.Buf[bottom+stackGuard-bottom%stackGuard:][:stackGuard]
	if forbid(guard) == nil {
		m.guard, *m.env.X__stack_pointer() = guard, int32(bottom+stackSize)&^15
	}
}

// overflowed reports whether a panic comes from the end of the stack.
func (m *memory) overflowed(p any) bool {
	fault, ok := p.(interface{ Addr() uintptr })
	return ok && m.guard != nil && fault.Addr()-reflect.ValueOf(m.guard).Pointer() < stackGuard
}

// charge updates the budget, and returns an error if this connection has just exceeded it.
func (m *memory) charge() error {
	more := max(int64(len(m.env.Buf))+m.result-freeMemory, 0) - m.charged
	if more == 0 {
		return nil
	}
	m.charged += more
	if m.budget.used.Add(more) > maxMemory && more > 0 {
		return errMemory
	}
	return nil
}

func (m *memory) release() {
	m.account.Close()
	m.budget.used.Add(-m.charged)
	m.charged = 0
}

// stopWith makes SQLite panic if it still runs some time after ctx has ended. It checks for that
// only between the steps of a statement, and a single one, such as instr() on large values, can
// take days. So its memory is made inaccessible. The returned function sets stopped if that
// happened.
func (m *memory) stopWith(ctx context.Context, stopped *bool) (end func()) {
	all := m.env.Buf[:cap(m.env.Buf)]
	var (
		mu    sync.Mutex
		ended bool
	)
	faults := debug.SetPanicOnFault(true)
	cancel := context.AfterFunc(ctx, func() {
		time.AfterFunc(stopAfter, func() {
			mu.Lock()
			defer mu.Unlock()
			if !ended {
				ended = true
				_ = forbid(all) // if it fails, the statement ends with its current step
			}
		})
	})
	return func() {
		cancel()
		debug.SetPanicOnFault(faults)
		mu.Lock()
		defer mu.Unlock()
		*stopped, ended = *stopped || ended, true
	}
}
