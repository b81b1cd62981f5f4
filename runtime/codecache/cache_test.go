package codecache

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// app returns a module with a function and a megabyte of data.
func app(value byte) []byte { return appOf(value, separately) }

func appOf(value byte, size int) []byte {
	section := func(id byte, body ...byte) []byte {
		size := uint32(len(body))
		return append([]byte{id, byte(size) | 0x80, byte(size>>7) | 0x80, byte(size>>14) | 0x80, byte(size >> 21)}, body...)
	}
	data := make([]byte, size)
	for i := range data {
		data[i] = value
	}
	wasm := []byte("\x00asm\x01\x00\x00\x00")
	for _, s := range [][]byte{
		section(1, 1, 0x60, 0, 1, 0x7f), section(3, 1, 0), section(5, 1, 0, 40),
		section(7, 1, 3, 'g', 'e', 't', 0, 0), section(10, 1, 7, 0, 0x41, 0, 0x2d, 0, 0, 0x0b), // i32.load8_u
		section(11, append(binary.AppendUvarint([]byte{1, 0, 0x41, 0, 0x0b}, uint64(size)), data...)...),
	} {
		wasm = append(wasm, s...)
	}
	return wasm
}

func open(t *testing.T, dir string) *Cache {
	t.Helper()
	r := wazero.NewRuntime(t.Context())
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	c, err := Open(dir, r, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Modules start and end at the same time on a node, and must never close code that others use.
func TestModulesShareCodeWhileAnyUsesIt(t *testing.T) {
	c := open(t, t.TempDir())
	var rewritten atomic.Int64
	rewriting := Rewriting{Do: func(_ context.Context, module []byte) ([]byte, error) {
		rewritten.Add(1)
		return module, nil
	}}
	var users sync.WaitGroup
	for n := range byte(8) {
		wasm := app(n)
		users.Go(func() {
			for range 20 {
				m, err := c.Compile(t.Context(), wasm, rewriting)
				if err != nil {
					t.Error(err)
					return
				}
				guest, err := m.Instantiate(t.Context(), c.runtime, wazero.NewModuleConfig().WithName(""), false)
				if err != nil {
					t.Error(err)
					return
				}
				if got, err := guest.ExportedFunction("get").Call(t.Context()); err != nil || got[0] != uint64(n) {
					t.Errorf("guest of app %d has %d, %v", n, got, err)
				}
				if err := errors.Join(guest.Close(t.Context()), m.Close(t.Context())); err != nil {
					t.Error(err)
				}
			}
		})
	}
	users.Wait()
	if n := rewritten.Load(); n != 1 {
		t.Errorf("the code was rewritten %d times", n)
	}
	if len(c.codes) > 0 {
		t.Errorf("unused code is in memory: %v", c.codes)
	}
}

// The next module tries again.
func TestFailedCompilationIsNotShared(t *testing.T) {
	c := open(t, "")
	failure := errors.New("too busy")
	fail := Rewriting{Do: func(context.Context, []byte) ([]byte, error) { return nil, failure }}
	if _, err := c.Compile(t.Context(), app(1), fail); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	m, err := c.Compile(t.Context(), app(2),
		Rewriting{Do: func(_ context.Context, module []byte) ([]byte, error) { return module, nil }})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Compile(t.Context(), app(3), fail); err != nil {
		t.Errorf("the code is in memory, but %v", err)
	}
	if err := m.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// Each edit of a Python app changes some globals in a module of five kilobytes. Once, all nodes
// compiled the whole component again for that.
func TestSmallPartsOfComponentsShareCode(t *testing.T) {
	c := open(t, "")
	rewritten := 0
	for n := range byte(3) {
		_, err := c.Compile(t.Context(), appOf(n, 100),
			Rewriting{Part: true, Do: func(_ context.Context, module []byte) ([]byte, error) {
				rewritten++
				return module, nil
			}})
		if err != nil {
			t.Fatal(err)
		}
	}
	if rewritten != 1 {
		t.Errorf("the code was rewritten %d times", rewritten)
	}
}

func TestTablesWithOtherLimitsAreOtherCode(t *testing.T) {
	c := open(t, "")
	rewritten := 0
	for _, elements := range []uint32{1, 2, 1} {
		_, err := c.Compile(t.Context(), app(1),
			Rewriting{Elements: elements, Do: func(_ context.Context, module []byte) ([]byte, error) {
				rewritten++
				return module, nil
			}})
		if err != nil {
			t.Fatal(err)
		}
	}
	if rewritten != 2 {
		t.Errorf("the code was rewritten %d times", rewritten)
	}
}

func TestModulesShareTheSamePages(t *testing.T) {
	image := func(parts ...string) meter.Image {
		i := meter.Image{Whole: true}
		for n, part := range parts {
			bytes := []byte(strings.Repeat(part, pageBytes/len(part)*2))
			i.Segments = append(i.Segments, meter.Segment{Offset: uint32(n*2*pageBytes + 100), Bytes: bytes})
		}
		return i
	}
	content := func(i meter.Image) []byte {
		memory := make([]byte, 10*pageBytes)
		for _, s := range i.Segments {
			copy(memory[s.Offset:], s.Bytes)
		}
		return memory
	}
	c := &code{}
	one, two := image("abcd", "same", "efgh"), image("ABCD", "same", "efgh")
	first, second := c.sharePages(one), c.sharePages(two)
	if !bytes.Equal(content(first), content(one)) || !bytes.Equal(content(second), content(two)) {
		t.Fatal("the content has changed")
	}
	shared := 0
	for n, s := range second.Segments {
		if &s.Bytes[0] == &first.Segments[n].Bytes[0] {
			shared++
		}
	}
	if len(second.Segments) != 7 || shared != 4 {
		t.Errorf("they share %d of %d pages", shared, len(second.Segments))
	}
	last := meter.Segment{Offset: 1<<32 - 2, Bytes: []byte("at the very end")}
	if got := c.sharePages(meter.Image{Whole: true, Segments: []meter.Segment{last}}); got.Segments[0].Offset != last.Offset {
		t.Errorf("a segment beyond the end became %v", got)
	}
	few := meter.Image{Whole: true, Segments: []meter.Segment{{Offset: 1, Bytes: []byte{1}}, {Offset: 1 << 20, Bytes: []byte{1}}}}
	if len(c.sharePages(few).Segments[0].Bytes) != 1 {
		t.Error("a few bytes became pages")
	}
}

// Go's linker doesn't write its segments in the order of their addresses.
func TestDataIsFlatUnlessItsOrderMatters(t *testing.T) {
	for offset, want := range map[uint32]string{5: "\x00one\x00two", 3: "", 1000: ""} {
		sorted, size := flatten(meter.Image{Whole: true, Pages: 1,
			Segments: []meter.Segment{{Offset: offset, Bytes: []byte("two")}, {Offset: 1, Bytes: []byte("one")}}})
		var file strings.Builder
		err := writeFlat(&file, sorted, size)
		if got := strings.TrimRight(file.String(), "\x00"); err != nil || got != want || file.Len() != int(size) {
			t.Errorf("with a segment at %d: %q, %v", offset, got, err)
		}
	}
}
