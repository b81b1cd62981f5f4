package codecache

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Half of a Go program is data, most of which it never reads. So large data stays in a file. That
// file has no name: if someone truncated a mapped file, the next access would end the process.

const (
	// inFile is the size in bytes from which data is kept in a file.
	inFile = 2 << 20
	// wasmPage is a multiple of the page size of all supported systems.
	wasmPage = 64 << 10
)

// keepImage gives a module its own copy of an image. The parts of components stay in memory, where
// apps with the same engine share most pages.
func (m *Module) keepImage(ctx context.Context, image meter.Image, r Rewriting) {
	sorted, size := flatten(image)
	if d := m.cache.disk; canMap && d.dir != "" && !r.Part && size >= inFile {
		var err error
		if m.data, err = writeUnnamed(d.dir, func(w io.Writer) error { return writeFlat(w, sorted, size) }); err == nil {
			image.Segments = nil
			m.image, m.dataSize = image, size
			return
		}
		d.log.WarnContext(ctx, "failed to write the data of a module to disk; keeping it in memory", "err", err)
	}
	m.image = m.code.sharePages(image)
}

// flatten returns an image's segments by address, and the size of the pages up to their end. The
// size is 0 if segments overlap, are out of bounds, or leave most of that memory empty.
func flatten(image meter.Image) (sorted []meter.Segment, size uint32) {
	sorted = slices.Clone(image.Segments)
	slices.SortFunc(sorted, func(a, b meter.Segment) int { return cmp.Compare(a.Offset, b.Offset) })
	var end, total uint64
	for _, s := range sorted {
		if uint64(s.Offset) < end {
			return nil, 0
		}
		end, total = uint64(s.Offset)+uint64(len(s.Bytes)), total+uint64(len(s.Bytes))
	}
	if !image.Whole || end > uint64(image.Pages)*wasmPage || end > 2*total {
		return nil, 0
	}
	return sorted, uint32((end + wasmPage - 1) / wasmPage * wasmPage)
}

// writeFlat also writes the zeros. Reading a hole through a mapping can fail on a full disk.
func writeFlat(to io.Writer, sorted []meter.Segment, size uint32) error {
	w, zeros, at := bufio.NewWriterSize(to, pieceBytes), make([]byte, wasmPage), uint32(0)
	write := func(b []byte) {
		_, _ = w.Write(b) // Flush returns the error
		at += uint32(len(b))
	}
	skipTo := func(end uint32) {
		for at < end {
			write(zeros[:min(end-at, wasmPage)])
		}
	}
	for _, s := range sorted {
		skipTo(s.Offset)
		write(s.Bytes)
	}
	skipTo(size)
	return w.Flush()
}

// writeUnnamed returns a file that disappears when it is neither open nor mapped.
func writeUnnamed(dir string, write func(io.Writer) error) (*os.File, error) {
	f, err := createTemp(dir)
	if err != nil {
		return nil, err
	}
	if err = os.Remove(f.Name()); err == nil {
		err = write(f)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// load writes the image into a new guest. fill gets the memory for the data that is in a file.
func (m *Module) load(guest api.Module, fill func(*os.File, []byte) error) error {
	if err := m.image.Load(guest); err != nil || m.data == nil {
		return err
	}
	memory, _ := guest.Memory().Read(0, m.dataSize) // flatten has checked the bounds
	if err := fill(m.data, memory); err != nil {
		return fmt.Errorf("load the data of the module: %w", err)
	}
	return nil
}

func readInto(f *os.File, memory []byte) error {
	_, err := f.ReadAt(memory, 0)
	return err
}

// Receive reads a module for a process that compiles it and then ends. A large module is mapped
// from a file in dir, so the kernel can take its memory back.
func Receive(dir string, from io.Reader, size int) ([]byte, error) {
	if !canMap || size < 4*inFile {
		module := make([]byte, size)
		_, err := io.ReadFull(from, module)
		return module, err
	}
	f, err := writeUnnamed(dir, func(w io.Writer) error {
		_, err := io.CopyN(w, from, int64(size))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	defer f.Close()
	return mapFile(f, size)
}
