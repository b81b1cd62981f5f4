package component

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// maxNames limits the size of the sections that [ReadInterface] reads.
const maxNames = 1 << 20

// Section is a section of a module or component.
type Section struct {
	ID   byte
	Body []byte
}

// ReadSections reads the sections with certain ids, except very large ones. It skips everything
// else, so it is fast for large files.
func ReadSections(wasm io.ReaderAt, size int64, ids ...byte) (sections []Section, err error) {
	for at := int64(len(header)); at < size; {
		head := make([]byte, min(1+binary.MaxVarintLen32, size-at))
		if err := readAt(wasm, head, at); err != nil {
			return nil, fmt.Errorf("read a module: %w", err)
		}
		r := wasmbin.Reader{Bytes: head}
		id, length := r.Byte(), r.U32()
		if r.Err != nil || int64(r.At)+int64(length) > size-at {
			return nil, &InvalidError{fmt.Sprintf("no valid section at byte %d", at)}
		}
		at += int64(r.At) + int64(length)
		if !slices.Contains(ids, id) || length > maxNames {
			continue
		}
		section := Section{id, make([]byte, length)}
		if err := readAt(wasm, section.Body, at-int64(length)); err != nil {
			return nil, fmt.Errorf("read a module: %w", err)
		}
		sections = append(sections, section)
	}
	return sections, nil
}

// readAt fills b. It accepts that ReadAt may return io.EOF at the end of a file.
func readAt(r io.ReaderAt, b []byte, at int64) error {
	_, err := io.ReadFull(io.NewSectionReader(r, at, int64(len(b))), b)
	return err //nolint:wrapcheck // the caller explains it
}

// ReadInterface returns the names of a component's imports and exports. It doesn't validate the
// component.
func ReadInterface(wasm io.ReaderAt, size int64) (imports, exports []string, err error) {
	defer recovered(&err)
	start := make([]byte, min(size, 64))
	if err := readAt(wasm, start, 0); err != nil {
		return nil, nil, fmt.Errorf("read a module: %w", err)
	}
	ids := []byte{10, 11}
	if IsBundle(start) {
		ids = []byte{customSection}
	}
	sections, err := ReadSections(wasm, size, ids...)
	if err != nil {
		return nil, nil, err
	}
	for _, section := range sections {
		r := readerAt(section.Body, 0)
		if section.ID == customSection {
			m := readManifest(r)
			return m.Imports, m.Exports, nil
		}
		for range r.count() {
			name := r.externName().string
			if section.ID == 10 {
				imports = append(imports, name)
				r.skipDescription()
				continue
			}
			exports = append(exports, name)
			r.sort()
			r.U32()
			if r.flag("an optional type") {
				r.skipDescription()
			}
		}
	}
	return imports, exports, nil
}

// skipDescription skips the type of an import or export.
func (r *reader) skipDescription() {
	switch r.Byte() {
	case 0:
		r.Byte()
		r.U32()
	case 3:
		if !r.flag("the bounds of a type") {
			r.U32()
		}
	default:
		r.U32()
	}
}
