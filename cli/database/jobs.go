package database

import (
	"fmt"
	"io"

	"github.com/google/uuid"
	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/ioutil"
	"github.com/ncruces/go-sqlite3/vfs/readervfs"

	"github.com/wasmatrix/wasmatrix/backup/restore"
)

// Jobs returns how many jobs in the file wait or run. It returns 0 for a file that SQLite can't
// read: the cluster checks it, and says what is wrong.
func (f *File) Jobs() int {
	name := uuid.NewString()
	readervfs.Create(name, ioutil.NewSizeReaderAt(io.NewSectionReader(f.content, 0, f.Size)))
	defer readervfs.Delete(name)
	db, err := sqlite3.OpenFlags("file:"+name+"?vfs=reader", sqlite3.OPEN_READONLY|sqlite3.OPEN_URI)
	if err != nil {
		return 0
	}
	defer db.Close()
	count, _, err := db.Prepare("SELECT count(*) FROM wasmatrix_jobs WHERE state != 'dead'")
	if err != nil {
		return 0
	}
	defer count.Close()
	if !count.Step() {
		return 0
	}
	return count.ColumnInt(0)
}

// DropJobs replaces the content by a copy without the jobs that wait or run.
func (f *File) DropJobs() error {
	return f.changeCopy(func(path string) error {
		if err := execIn(path, restore.DropWaitingJobs); err != nil {
			return fmt.Errorf("delete the jobs in a copy of %s: %w", f.name, err)
		}
		return nil
	})
}
