package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// Problem is a part of a snapshot that is damaged or missing, or that a restore has left out.
type Problem struct {
	What string `json:"what"` // such as "database sql/shop"
	Why  string `json:"why"`
}

// Omissions returns what a file lacks.
func Omissions(f *snapshotfile.File) []Problem {
	all := []Problem{}
	for _, o := range f.Omissions {
		all = append(all, Problem{o.GetWhat(), "it could not be saved: " + o.GetWhy()})
	}
	return all
}

// CheckDatabase returns a problem if a database in a file is damaged.
func CheckDatabase(ctx context.Context, d snapshotfile.Database) ([]Problem, error) {
	what, damage := DatasetOfDatabase(d.Database).String(), ""
	file, err := d.Reader()
	if err == nil {
		damage, err = DamageOf(ctx, file)
	}
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "check %s: %w", what, err)
	case damage != "":
		return []Problem{{what, damage}}, nil
	}
	return nil, nil
}

// DamageOf returns why a file is no sound SQLite database, or "" if it is one.
func DamageOf(ctx context.Context, file *io.SectionReader) (string, error) {
	content := &blocks{SectionReader: file}
	err := sqlite.Check(ctx, content, os.TempDir())
	if failed := errors.Join(ctx.Err(), content.err); failed != nil || err == nil {
		return "", failed
	}
	return fmt.Sprintf("it is damaged: %.200s", MessageOf(err)), nil
}

// MessageOf returns an error as one line, without the code that gRPC puts in front.
func MessageOf(err error) string {
	return strings.Join(strings.Fields(rpc.FromError(err).Message), " ")
}

// blocks is a file as a [pages.Reader]. It remembers an error of the disk, which says nothing about
// the database.
type blocks struct {
	*io.SectionReader

	err error
}

func (b *blocks) ReadBlock(n uint32, offset int, to []byte) error {
	read, err := b.ReadAt(to, int64(n)*pages.BlockSize+int64(offset))
	if clear(to[read:]); err != nil && !errors.Is(err, io.EOF) {
		b.err = err
	}
	return b.err
}
