package database

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// headerBytes covers the header of a database, with its count of changes, and that of a journal.
	headerBytes = 100
	// versionAt is the byte of the header that is 2 if the database has a write-ahead log.
	versionAt = 18
	// copyAttempts is how often a copy begins again because a program has written meanwhile.
	copyAttempts = 5
)

// File is an SQLite file with all its committed transactions, as they were at one moment.
type File struct {
	Size int64
	// Doubt says why transactions may be missing. It is empty if none can be.
	Doubt string

	name    string // for the user
	content *os.File
	before  state // of content
	copied  bool
}

// Read checks a file for a load into a database, and adds the transactions in its write-ahead log.
// It changes none of the user's files. The caller must close the result, and then from.
func Read(database, name string, from *os.File) (*File, error) {
	for range copyAttempts {
		if f, err := read(database, name, from); !errors.Is(err, errWritten) {
			return f, err
		}
	}
	return nil, inUse(name)
}

var errWritten = errors.New("a program has written to the file")

func inUse(name string) error {
	return rpc.Errorf(rpc.InvalidRequest, "a program is writing to %s; stop it, or %s", name, backupAdvice("FILE"))
}

func backupAdvice(path string) string {
	return fmt.Sprintf("load a copy from `sqlite3 %s '.backup copy.db'`", path)
}

func read(database, name string, from *os.File) (*File, error) {
	before, err := stateOf(from)
	switch {
	case err != nil:
		return nil, err
	case before.size == 0:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is empty, not an SQLite file", name)
	case !bytes.HasPrefix(before.header[:], []byte(sqltext.FileMagic)):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is not an SQLite file; to run a script, use `wasmatrix sql %s < FILE`, "+
			"and for CSV, use --import", name, database)
	}
	paths, all := pathsOf(from)
	journals, err := journalsOf(paths)
	if err != nil {
		return nil, err
	}
	f := &File{Size: before.size, name: name, content: from, before: before}
	logged := before.header[versionAt] == 2
	locked, exclusively := locksOn(from)
	switch {
	case len(journals) > 0:
		return f, f.addLog(journals)
	case exclusively && !logged: // its journal may be in memory
		return nil, errWritten
	case logged && !all && locked:
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"a program uses %s under another name, and its latest changes are in the -wal file beside that; load it by that name", name)
	case logged && !all:
		f.Doubt = name + " is in WAL mode, and there is no way to find its -wal file; " +
			"if the original has one, changes are missing: load the original by its name"
	}
	return f, nil
}

// Confirm asks the user before a file with a doubt is loaded.
func (f *File) Confirm(c *client.Client) error {
	if f.Doubt == "" {
		return nil
	}
	return c.Confirm("load a database that may lack its latest changes (" + f.Doubt + ")")
}

// addLog replaces the content by a copy to which SQLite has applied the write-ahead log.
func (f *File) addLog(journals []journal) (err error) {
	for _, j := range journals {
		switch {
		case j.suffix != logSuffix:
			return rpc.Errorf(rpc.InvalidRequest, "%s is in the middle of a transaction, as %s shows; %s",
				f.name, j.path(), backupAdvice(j.database))
		case !j.isLog() || len(journals) > 1:
			return rpc.Errorf(rpc.InvalidRequest, "%s lacks the changes in %s; %s", f.name, j.path(), backupAdvice(j.database))
		}
	}
	log, err := os.Open(journals[0].path())
	if errors.Is(err, os.ErrNotExist) {
		return errWritten
	}
	if err != nil {
		return err
	}
	defer log.Close()
	return f.changeCopy(func(path string) error {
		if err := copyFile(path+logSuffix, log); err != nil {
			return fmt.Errorf("copy %s to a temporary file: %w", log.Name(), err)
		}
		// If neither file has changed, the copies are what a crash would have left.
		if err := errors.Join(f.before.check(f.content), journals[0].check(log)); err != nil {
			return err
		}
		if err := execIn(path, "PRAGMA wal_checkpoint(TRUNCATE)"); err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "apply %s to a copy of %s: %w", log.Name(), f.name, err)
		}
		return nil
	})
}

// changeCopy replaces the content by a temporary copy that a function has changed.
func (f *File) changeCopy(change func(path string) error) error {
	dir, err := os.MkdirTemp("", "wasmatrix-load-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the open copy stays usable; Windows refuses, and cleans the directory itself
	path := filepath.Join(dir, "copy.db")
	if err := errors.Join(copyFile(path, f.content), f.before.check(f.content)); err != nil {
		return fmt.Errorf("copy %s to a temporary file: %w", f.name, err)
	}
	if err := errors.Join(change(path), f.Close()); err != nil {
		return err
	}
	if f.content, err = os.Open(path); err != nil {
		return err
	}
	if f.before, err = stateOf(f.content); err != nil {
		return errors.Join(err, f.content.Close())
	}
	f.Size, f.copied = f.before.size, true
	return nil
}

func copyFile(path string, from *os.File) error {
	to, err := os.Create(path)
	if err != nil {
		return err
	}
	if _, err = from.Seek(0, io.SeekStart); err == nil {
		_, err = io.Copy(to, from)
	}
	return errors.Join(err, to.Close())
}

// execIn runs a statement in a temporary file.
func execIn(path, statement string) error {
	db, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READWRITE)
	if err != nil {
		return err
	}
	return errors.Join(db.Exec("PRAGMA synchronous = OFF; "+statement), db.Close())
}

// Pieces returns the content in pieces that fit into a request. If a program has written to the
// file meanwhile, they end with an error.
func (f *File) Pieces() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for piece, err := range restore.Pieces(f.content, f.Size) {
			if changed := f.before.check(f.content); errors.Is(changed, errWritten) {
				err = inUse(f.name)
			} else if err == nil {
				err = changed
			}
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}

// Close releases the copy, if there is one.
func (f *File) Close() error {
	if f.copied {
		return f.content.Close()
	}
	return nil
}
