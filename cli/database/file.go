package database

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"os"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// SQLiteMagic starts every SQLite file.
const SQLiteMagic = "SQLite format 3\x00"

// CheckSQLite returns an error for a file that is something else, or only a part of a database.
func CheckSQLite(database, path string, file io.ReaderAt) error {
	start := make([]byte, len(SQLiteMagic))
	n, err := file.ReadAt(start, 0)
	switch journal := JournalOf(path); {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case n == 0:
		return rpc.Errorf(rpc.InvalidRequest, "%s is empty, not an SQLite file", path)
	case !bytes.Equal(start, []byte(SQLiteMagic)):
		return rpc.Errorf(rpc.InvalidRequest,
			"%s is not an SQLite file; to run a script, use `wasmatrix sql %s < %s`", path, database, path)
	case journal != "":
		return rpc.Errorf(rpc.InvalidRequest,
			"%s lacks the changes in %s; load a copy from `sqlite3 %s '.backup copy.db'`", path, journal, path)
	}
	return nil
}

// JournalOf returns the file with changes that belong to an SQLite file, or "". A journal that is
// kept after its transaction starts with zeros.
func JournalOf(path string) string {
	for _, name := range []string{path + "-wal", path + "-journal"} {
		if f, err := os.Open(name); err == nil {
			var first [1]byte
			_, _ = f.Read(first[:]) // an empty file has no changes
			if _ = f.Close(); first[0] != 0 {
				return name
			}
		}
	}
	return ""
}

// Pieces returns a file in pieces that fit into a request.
func Pieces(file io.ReaderAt, size int64) iter.Seq2[[]byte, error] {
	const most = 256 << 10
	return func(yield func([]byte, error) bool) {
		for at := int64(0); at < size; at += most {
			piece := make([]byte, min(most, size-at))
			_, err := io.ReadFull(io.NewSectionReader(file, at, most), piece)
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}
