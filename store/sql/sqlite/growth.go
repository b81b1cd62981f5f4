package sqlite

import (
	"errors"
	"reflect"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// linearMemory is the library's interface between SQLite's allocator and its memory.
type linearMemory = interface {
	Slice() *[]byte
	Grow(pages, most int64) int64
}

// chargedMemory charges the node before it grows. The hook of [interrupt] is too late for that,
// because each step of a statement can allocate 32 MiB.
type chargedMemory struct {
	linearMemory

	conn *Conn
}

// refusedGrowth is the panic that ends a statement for which the node has no memory. After a failed
// allocation, SQLite might try others, and wait for each.
type refusedGrowth struct{ why error }

// chargeGrowth installs a [chargedMemory]. The library has no option for that.
func (c *Conn) chargeGrowth() error {
	field := reflect.ValueOf(c.memory.env.Module).Elem().FieldByName("memImp")
	if !field.IsValid() || field.Type() != reflect.TypeFor[linearMemory]() {
		return errors.New("this version of SQLite grows its memory in an unknown way")
	}
	used := (*linearMemory)(field.Addr().UnsafePointer())
	*used = chargedMemory{*used, c}
	return nil
}

// Grow adds pages of 64 KiB.
func (g chargedMemory) Grow(pages, most int64) int64 {
	m, cpu := &g.conn.memory, &g.conn.cpu
	next := int64(len(m.env.Buf)) + pages<<16
	size := next + m.result - stackSize
	if cpu.ctx == nil || size <= m.held || next > maxMemory { // only a statement can wait and fail
		return g.linearMemory.Grow(pages, most)
	}
	// Usual statements may use the spare memory, even in the largest app. Some of them free much more,
	// such as those that store the files of a volume.
	if free, _ := m.budget.node.Free(ram.Databases); next <= freeMemory && size-m.held <= free {
		m.account.Add(size - m.held)
		m.held = size
	} else if err := m.awaitSize(cpu.ctx, cpu, size); err != nil {
		panic(refusedGrowth{err})
	}
	return g.linearMemory.Grow(pages, most)
}
