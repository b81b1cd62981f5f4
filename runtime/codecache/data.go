package codecache

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Half of a Go program is data, which only a new guest needs. So large data stays in a file without
// a name. The node never maps that file: the kernel would read its pages again without a check, and
// end the node if a read failed.

const (
	// inFile is the size in bytes from which data is kept in a file.
	inFile   = 2 << 20
	wasmPage = 64 << 10
)

// dataFile holds the start of a new guest's memory.
type dataFile struct {
	file           *os.File
	size, checksum uint32
	reload         func(context.Context) ([]byte, error)
	log            *slog.Logger

	repairing sync.Mutex // a repair holds the whole module in memory
}

// keepImage gives a module its own copy of an image. The parts of components stay in memory, where
// apps with the same engine share most pages.
func (m *Module) keepImage(ctx context.Context, image meter.Image, r Rewriting) {
	sorted, size := flatten(image)
	if d := m.cache.disk; canMap && d.dir != "" && r.Reload != nil && size >= inFile {
		sum := crc32.NewIEEE()
		file, err := writeUnnamed(d.dir, func(w io.Writer) error { return writeFlat(io.MultiWriter(w, sum), sorted, size) })
		if err == nil {
			image.Segments = nil
			m.image, m.data = image, &dataFile{file: file, size: size, checksum: sum.Sum32(), reload: r.Reload, log: d.log}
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

// writeFlat writes segments, and the zeros between them.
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

// load writes the image into a new guest.
func (m *Module) load(ctx context.Context, guest api.Module) error {
	if err := m.image.Load(guest); err != nil || m.data == nil {
		return err
	}
	memory, _ := guest.Memory().Read(0, m.data.size) // flatten has checked the bounds
	if m.data.read(memory) == nil {
		return nil
	}
	return m.data.repair(ctx, memory)
}

func (d *dataFile) read(memory []byte) error {
	if _, err := d.file.ReadAt(memory, 0); err != nil {
		return err
	}
	return d.check(memory)
}

func (d *dataFile) check(memory []byte) error {
	if crc32.ChecksumIEEE(memory) != d.checksum {
		return errors.New("the data of the module doesn't match its checksum")
	}
	return nil
}

// repair fills the memory from the module itself, and writes the file again.
func (d *dataFile) repair(ctx context.Context, memory []byte) error {
	d.repairing.Lock()
	defer d.repairing.Unlock()
	damage := d.read(memory) // another guest may have repaired it
	if damage == nil {
		return nil
	}
	module, err := d.reload(ctx)
	if err != nil {
		return fmt.Errorf("the cached data of the module is damaged (%w), so check the node's disk; read the module: %w", damage, err)
	}
	_, image, _ := meter.Split(module) // the checksum reveals a failure
	clear(memory)
	for _, s := range image.Segments {
		copy(memory[min(s.Offset, d.size):], s.Bytes)
	}
	if err := d.check(memory); err != nil {
		return err
	}
	_, err = d.file.WriteAt(memory, 0) // if it fails, the next guest tries again
	d.log.WarnContext(ctx, "the cached data of a module was damaged; check the disk", "err", errors.Join(damage, err))
	return nil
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
