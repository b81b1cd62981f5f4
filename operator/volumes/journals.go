package volumes

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// A plain SQLite file and its journals are one database. Without its log, the file lacks commits.
// With the log of another file, SQLite damages it. So a copy changes all of their names at once.

// journals are the endings of the files that belong to a file of SQLite.
var journals = []string{"-wal", "-shm", "-journal"}

// logs are the endings of those without which it may lack commits, or have half of one.
var logs = []string{"-wal", "-journal"}

// beginsLikeLog reports whether a file has the header of a log. Even an encrypted database has one.
func beginsLikeLog(file io.Reader) (bool, error) {
	start, err := io.ReadAll(io.LimitReader(file, 4))
	return slices.Contains([]string{"\x37\x7f\x06\x82", "\x37\x7f\x06\x83", "\xd9\xd5\x05\xf9"}, string(start)), err
}

// withJournals adds the logs of a file that is copied alone, and stays a plain file.
func withJournals(all []item) ([]item, error) {
	if len(all) != 1 || !all[0].Mode().IsRegular() || all[0].isDatabase {
		return all, nil
	}
	for _, ending := range logs {
		log := item{from: all[0].from + ending, to: all[0].to + ending, below: "."}
		var err error
		if log.FileInfo, err = os.Stat(log.from); err != nil || !log.Mode().IsRegular() || log.Size() == 0 {
			continue
		}
		belongs := all[0].isSQLite
		if !belongs {
			if belongs, err = looksAt(log.from, beginsLikeLog); err != nil {
				return nil, err
			}
		}
		if belongs {
			all = append(all, log)
		}
	}
	return all, nil
}

// joinJournals moves each journal of a plain file from the list to the item of that file.
func joinJournals(all []item) (joined []item) {
	position := map[string]int{}
next:
	for _, it := range all { // a file precedes its journals, because its name is shorter
		if it.Mode().IsRegular() && !it.isDatabase {
			for _, ending := range journals {
				name, isJournal := strings.CutSuffix(it.to, ending)
				if n, ok := position[name]; ok && isJournal {
					joined[n].journals = append(joined[n].journals, it)
					continue next
				}
			}
			position[it.to] = len(joined)
		}
		joined = append(joined, it)
	}
	return joined
}

// members returns a file and the journals that are copied with it.
func (it item) members() []item { return append([]item{it}, it.journals...) }

// staleJournals returns the paths of the volume's journals that SQLite would apply to a new file.
func (d *disk) staleJournals(it item) (stale []string, _ error) {
	isSQLite := it.isSQLite
	for _, ending := range journals {
		name := it.to + ending
		info, err := d.root.Lookup(name, false)
		switch {
		case errors.Is(err, files.ErrNotExist), errors.Is(err, files.ErrNameTooLong):
			continue
		case err != nil:
			return nil, err
		case info.Kind == files.Directory || d.catalog.Name("/"+name) != "":
			continue
		}
		stale = append(stale, name)
		if isSQLite || info.Kind != files.Regular {
			continue
		}
		old, err := d.root.Open(name, files.How{})
		if err != nil {
			return nil, err
		}
		isSQLite, err = beginsLikeLog(&stream{file: old})
		old.Close()
		if err != nil {
			return nil, err
		}
	}
	if !isSQLite { // such as travel and travel-journal
		return nil, nil
	}
	return stale, nil
}

// replace calls a function that gives a path its new content, and removes the journals of the old
// one, also shipped ones. The volume stores all of that in one transaction.
func (d *disk) replace(it item, change func() error) error {
	stale, err := d.staleJournals(it)
	if err != nil {
		return err
	}
	return d.batches.hold(func() error {
		err := change()
		for _, name := range stale {
			if err == nil && !slices.ContainsFunc(it.journals, func(j item) bool { return j.to == name }) {
				err = d.root.Remove(name)
			}
		}
		for _, ending := range append([]string{""}, journals...) {
			if err == nil && (ending == "" || it.isSQLite || len(it.journals) > 0) {
				err = d.recordReplaced(it.to + ending)
			}
		}
		return err
	})
}

// heldVolume is a volume whose next batch can wait for several operations of the file system. Only
// the goroutine that changes the files may use it.
type heldVolume struct {
	*volume.Volume

	held bool
}

// hold calls a function that only changes names. No batch begins meanwhile.
func (v *heldVolume) hold(change func() error) error {
	if err := v.Room(); err != nil {
		return err
	}
	defer v.Together()()
	v.held = true
	defer func() { v.held = false }()
	return change()
}

// Together implements [files.Volume].
func (v *heldVolume) Together() (end func()) {
	if v.held {
		return func() {}
	}
	return v.Volume.Together()
}

// Room implements [files.Volume]. While the volume is held, it must not wait for a batch.
func (v *heldVolume) Room() error {
	if v.held {
		return nil
	}
	return v.Volume.Room()
}
