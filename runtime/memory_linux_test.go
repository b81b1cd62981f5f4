//go:build all && !portable

//test:norace

package runtime

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"
)

//test:native
func TestOnlyGrownMemoryUsesHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this kernel has no huge pages")
	}
	a := &allocator{limit: 64 * mib}
	m := a.Allocate(0, 64*mib)
	defer m.Free()
	advised := func(b []byte) bool {
		t.Helper()
		maps, err := os.ReadFile("/proc/self/smaps")
		if err != nil {
			t.Fatal(err)
		}
		at := uintptr(unsafe.Pointer(&b[0]))
		inside := false
		for line := range strings.Lines(string(maps)) {
			var from, to uintptr
			if n, _ := fmt.Sscanf(line, "%x-%x ", &from, &to); n == 2 {
				inside = from <= at && at < to
			} else if inside && strings.HasPrefix(line, "VmFlags:") {
				return strings.Contains(line, " hg")
			}
		}
		t.Fatal("the memory is not mapped")
		return false
	}
	if first := m.Reallocate(16 * mib); advised(first[8*mib:]) {
		t.Error("the initial memory uses huge pages")
	}
	for size := uint64(16 * mib); size <= 32*mib; size += 64 << 10 {
		m.Reallocate(size)
	}
	if grown := m.Reallocate(32 * mib); !advised(grown[24*mib:]) || advised(grown[4*mib:]) {
		t.Error("not exactly the memory that was added uses huge pages")
	}
}

func TestFailedStartsReleaseTheirMemory(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "memories")
	reserved := func() (pages int) {
		t.Helper()
		statm, err := os.ReadFile("/proc/self/statm")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Sscan(string(statm), &pages); err != nil {
			t.Fatal(err)
		}
		return pages
	}
	before := reserved()
	for range 100 { // the first memory of 3 MiB fits, the second doesn't
		if _, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 5 * mib}); err == nil {
			t.Fatal("it has started")
		}
	}
	if grown := (reserved() - before) * os.Getpagesize(); grown > 500*mib {
		t.Errorf("100 failed starts have reserved %d MiB", grown/mib)
	}
}
