//go:build !portable

package codecache

import (
	"bytes"
	"context"
	"os"
	"testing"

	"github.com/tetratelabs/wazero"
)

// Processes once mapped the file. They saw its damage, and a failed read ended the node.
func TestDamagedDataReachesNoGuest(t *testing.T) {
	const size = inFile + 100
	for name, tc := range map[string]struct {
		damage  func(*os.File) error
		reloads int
	}{
		"intact":     {func(*os.File) error { return nil }, 0},
		"truncated":  {func(f *os.File) error { return f.Truncate(0) }, 1},
		"changed":    {func(f *os.File) error { _, err := f.WriteAt([]byte{1, 1}, size-1); return err }, 1},
		"unreadable": {(*os.File).Close, 2},
	} {
		t.Run(name, func(t *testing.T) {
			c, reloads := open(t, t.TempDir()), 0
			m, err := c.Compile(t.Context(), appOf(7, size), Rewriting{
				Do:     func(_ context.Context, m []byte) ([]byte, error) { return m, nil },
				Reload: func(context.Context) ([]byte, error) { reloads++; return appOf(7, size), nil },
			})
			if err != nil || m.data == nil || len(m.image.Segments) > 0 {
				t.Fatal("the data is not in a file:", err)
			}
			start := func() []byte {
				guest, err := m.Instantiate(t.Context(), c.runtime, wazero.NewModuleConfig().WithName(""), false)
				if err != nil {
					t.Fatal(err)
				}
				memory, _ := guest.Memory().Read(0, size+wasmPage)
				return memory
			}
			running := start()
			if err := tc.damage(m.data.file); err != nil {
				t.Fatal(err)
			}
			for n, memory := range [][]byte{bytes.Clone(running), start(), start()} {
				if !bytes.Equal(memory, append(bytes.Repeat([]byte{7}, size), make([]byte, wasmPage)...)) {
					t.Errorf("guest %d has other data", n)
				}
			}
			if reloads != tc.reloads {
				t.Errorf("the module was read %d times, want %d", reloads, tc.reloads)
			}
		})
	}
}
