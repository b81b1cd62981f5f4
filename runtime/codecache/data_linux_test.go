//go:build !portable

package codecache

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	"golang.org/x/sys/unix"
)

type mappedMemory []byte

func (m mappedMemory) Reallocate(size uint64) []byte { return m[:size] }
func (m mappedMemory) Free()                         { _ = unix.Munmap(m) }

func TestLargeDataOutlastsItsGuestsAndATruncatedCache(t *testing.T) {
	const size = inFile + 100
	allocate := func(_, _ uint64) experimental.LinearMemory {
		memory, err := unix.Mmap(-1, 0, 2*size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
		if err != nil {
			t.Fatal(err)
		}
		return mappedMemory(memory)
	}
	ctx := experimental.WithMemoryAllocator(t.Context(), experimental.MemoryAllocatorFunc(allocate))
	c, cfg := open(t, t.TempDir()), wazero.NewModuleConfig().WithName("")
	m, err := c.Compile(ctx, appOf(7, size), Rewriting{Do: func(_ context.Context, m []byte) ([]byte, error) { return m, nil }})
	if err != nil || m.data == nil || len(m.image.Segments) > 0 {
		t.Fatal("the data is not in a file:", err)
	}
	files, _ := filepath.Glob(filepath.Join(c.Dir(), "*"))
	for _, path := range files {
		if err := os.Truncate(path, 0); err != nil {
			t.Fatal(err)
		}
	}
	check := func(guest api.Module, err error) {
		if err != nil {
			t.Fatal(err)
		}
		got, _ := guest.Memory().Read(0, size+wasmPage)
		if !bytes.Equal(got, append(bytes.Repeat([]byte{7}, size), make([]byte, wasmPage)...)) {
			t.Error("the guest has other data")
		}
		clear(got)
	}
	check(m.InstantiateMapped(ctx, c.runtime, cfg))
	check(m.InstantiateMapped(ctx, c.runtime, cfg))
	check(m.Instantiate(ctx, c.runtime, cfg, false))
}
