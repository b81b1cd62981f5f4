//test:norace

package runtime

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// growing returns a module that grows its table from a given number of elements as far as possible.
// It traps unless the result is the limit of an instance.
func growing(elements uint32) []byte {
	n := func(n uint32) []byte { return append([]byte{0x41}, sleb(n)...) }
	code := slices.Concat([]byte{0, 0x03, 0x40, 0xd0, 0x70}, n(10_000), []byte{0xfc, 15, 0}, n(1<<32-1),
		[]byte{0x47, 0x0d, 0, 0x0b}, // until table.grow returns -1
		[]byte{0xfc, 16, 0}, n(maxElements), []byte{0x47, 0x04, 0x40, 0x00, 0x0b, 0x0b})
	return tiny(oneFunction, section(4, slices.Concat([]byte{1, 0x70, 0}, leb(elements))...), exportStart,
		section(10, append(append([]byte{1}, leb(uint32(len(code)))...), code...)...))
}

func TestTablesGrowUpToTheLimit(t *testing.T) {
	e := newEngine(t)
	m, err := compileBytes(e, growing(20_000))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if exit, _ := run(t, e, m, Spec{}); !exit.HasCode || exit.Code != 0 {
		t.Errorf("it ended with %+v", exit)
	}
}

func TestTablesAboveTheLimitAreRejected(t *testing.T) {
	var refused *InvalidModuleError
	if _, err := compileBytes(newEngine(t), growing(maxElements+1)); !errors.As(err, &refused) ||
		!strings.Contains(err.Error(), "1,000,001 elements, more than the 1,000,000") {
		t.Errorf("got %v", err)
	}
}
