package snapshotfile

import (
	"crypto/sha256"
	"io"
	"sort"
)

// Reader returns the SQLite file for reads at any place. It checks the checksums once, and not for
// each read.
func (d Database) Reader() (*io.SectionReader, error) {
	c, size := d.start, int64(0)
	p := pieces{from: c.from}
	for content, err := range c.content(d.GetSizeBytes()) {
		if err != nil {
			return nil, err
		}
		size += int64(len(content))
		p.all = append(p.all, piece{end: size, endInFile: c.at - sha256.Size}) // the content is the part's only field
	}
	return io.NewSectionReader(p, 0, size), nil
}

// CutAfter returns where to cut the file so that a result of [Database.Reader] keeps its first
// bytes, and hardly more.
func CutAfter(content *io.SectionReader, bytes int64) int64 {
	from, _, _ := content.Outer()
	all := from.(pieces).all //nolint:forcetypeassert // Reader returns nothing else
	return all[sort.Search(len(all), func(n int) bool { return all[n].end >= bytes })].endInFile + sha256.Size
}

// pieces reads content that is spread over parts of a file.
type pieces struct {
	from io.ReaderAt
	all  []piece
}

// piece says where the content of a part ends: in the whole content, and in the file.
type piece struct{ end, endInFile int64 }

func (p pieces) ReadAt(to []byte, at int64) (read int, _ error) {
	for _, one := range p.all[sort.Search(len(p.all), func(n int) bool { return p.all[n].end > at }):] {
		left := one.end - at - int64(read)
		n, err := p.from.ReadAt(to[read:][:min(left, int64(len(to)-read))], one.endInFile-left)
		if read += n; err != nil || read == len(to) {
			return read, err
		}
	}
	return read, io.EOF
}
