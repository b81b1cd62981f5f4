package raftlog

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

// failer is a [*testing.T] or a [*rapid.T].
type failer interface{ Fatalf(string, ...any) }

func must(t failer, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

func entries(from uint64, term uint64, sizes ...int) (all []*raft.Log) {
	for at, size := range sizes {
		index := from + uint64(at)
		all = append(all, &raft.Log{
			Index: index, Term: term, Type: raft.LogType(index % 3), AppendedAt: time.Unix(int64(index), 5),
			Data: bytes.Repeat([]byte{byte(index), byte(term)}, size), Extensions: make([]byte, size%3),
		})
	}
	return all
}

func same(a, b *raft.Log) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && a.AppendedAt.Equal(b.AppendedAt) &&
		bytes.Equal(a.Data, b.Data) && bytes.Equal(a.Extensions, b.Extensions)
}

func content(t failer, l *Log) (all []*raft.Log) {
	first, err := l.FirstIndex()
	must(t, err)
	last, err := l.LastIndex()
	must(t, err)
	for index := max(first, 1) - 1; index <= last+1; index++ {
		e := new(raft.Log)
		switch err := l.GetLog(index, e); {
		case index >= max(first, 1) && index <= last:
			must(t, err)
			all = append(all, e)
		case !errors.Is(err, raft.ErrLogNotFound):
			t.Fatalf("entry %d of %d to %d: %v", index, first, last, err)
		}
	}
	return all
}

// files holds the content of files by their names.
type files map[string][]byte

func readFiles(t failer, dir string) files {
	all, err := os.ReadDir(dir)
	must(t, err)
	read := files{}
	for _, f := range all {
		read[f.Name()], err = os.ReadFile(filepath.Join(dir, f.Name()))
		must(t, err)
	}
	return read
}

func (all files) writeTo(t failer, dir string) {
	must(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)))
	for name, raw := range all {
		must(t, os.WriteFile(filepath.Join(dir, name), raw, 0o600))
	}
}

var errDisk = errors.New("the disk failed")

// Before each sync and after each call, a copy of the log loses its power. It must have all entries
// that the call keeps, and none that an earlier call has deleted from the end.
//
//test:later
func TestPowerFailuresLoseNoStoredEntry(t *testing.T) {
	tempDir, left := t.TempDir, disktest.WithoutSyncs(t)
	rapid.Check(t, func(t *rapid.T) {
		var (
			l          *Log
			was, wants []*raft.Log // before and after the current call
			compacted  []*raft.Log // these may return
			term       uint64
		)
		has := func(all []*raft.Log, e *raft.Log) bool {
			return slices.ContainsFunc(all, func(other *raft.Log) bool { return same(e, other) })
		}
		first := func(all []*raft.Log) uint64 {
			if len(all) == 0 {
				return 0
			}
			return all[0].Index
		}
		disk := disktest.New(t, tempDir())
		cutPower := func() {
			disk.AfterPowerFailure(left, rapid.Uint64().Draw(t, "losses"))
			crashed, err := open(filepath.Join(left, "log"), 200)
			must(t, err)
			got := content(t, crashed)
			must(t, crashed.Close())
			for _, e := range was {
				if has(wants, e) && !has(got, e) {
					t.Fatalf("entry %d is lost", e.Index)
				}
			}
			if len(got) > 0 && max(first(was), first(wants)) < got[0].Index {
				t.Fatalf("the log begins with entry %d, which no snapshot reaches", got[0].Index)
			}
			for _, e := range got {
				if !has(was, e) && !has(wants, e) && !has(compacted, e) {
					t.Fatalf("entry %d of term %d has returned", e.Index, e.Term)
				}
			}
		}
		disk.BeforeSync(func(string) error {
			if cutPower(); rapid.IntRange(0, 9).Draw(t, "fails") == 9 {
				return errDisk
			}
			return nil
		})
		call := func(do func() error) {
			err := do()
			for errors.Is(err, errDisk) {
				err = do()
			}
			must(t, err)
			was = wants
			cutPower()
		}
		reopen := func() (err error) {
			l, err = open(filepath.Join(disk.Dir, "log"), 200)
			return err
		}
		call(reopen)
		defer func() { must(t, l.Close()) }()
		some := func(least int) int { return rapid.IntRange(min(least, len(was)), len(was)).Draw(t, "entries") }
		store := func(kept []*raft.Log, from uint64) {
			term++
			added := entries(from, term, rapid.SliceOfN(rapid.IntRange(0, 60), 1, 3).Draw(t, "sizes")...)
			wants = slices.Concat(kept, added)
			call(func() error { return l.StoreLogs(added) })
		}
		next := func(all []*raft.Log) uint64 {
			if len(all) == 0 {
				return 1 + term
			}
			return all[len(all)-1].Index + 1
		}
		t.Repeat(map[string]func(*rapid.T){
			"append":      func(*rapid.T) { store(was, next(was)) },
			"append more": func(*rapid.T) { store(was, next(was)) },
			"overwrite":   func(*rapid.T) { kept := was[:some(1)]; store(kept, next(kept)) },
			"skip":        func(*rapid.T) { store(nil, next(was)+2); compacted = nil },
			"compact": func(*rapid.T) {
				if n := some(1); n > 0 {
					wants, compacted = was[n:], slices.Concat(compacted, was[:n])
					call(func() error { return l.DeleteRange(was[0].Index, was[n-1].Index) })
				}
			},
			"cut": func(*rapid.T) {
				if n := some(0); n < len(was) {
					wants = was[:n]
					call(func() error { return l.DeleteRange(was[n].Index, next(was)-1) })
				}
			},
			"restart": func(*rapid.T) {
				must(t, l.Close())
				call(reopen)
				wants = content(t, l)
				if len(wants) < len(was) || !slices.EqualFunc(wants[len(wants)-len(was):], was, same) {
					t.Fatalf("%d entries became %d others", len(was), len(wants))
				}
				was = wants
			},
			"": func(*rapid.T) {
				if got := content(t, l); !slices.EqualFunc(got, was, same) {
					t.Fatalf("the log has %d entries that differ from the %d stored ones", len(got), len(was))
				}
			},
		})
	})
}

// Only damage to the last write looks like a power failure.
func TestDamageIsNoticed(t *testing.T) {
	dir := filepath.Join(disktest.WithoutSyncs(t), "log")
	l, err := open(dir, 200)
	must(t, err)
	for from := uint64(1); from < 12; from += 2 {
		must(t, l.StoreLogs(entries(from, 1, 3, 9)))
	}
	must(t, l.Close())
	intact := readFiles(t, dir)
	names := slices.Sorted(maps.Keys(intact))
	refused := func(what string, all files) {
		all.writeTo(t, dir)
		if _, err := open(dir, 200); !damage.Is(err) {
			t.Fatalf("%s: %v", what, err)
		}
	}
	for n, name := range names {
		for at := range len(intact[name]) / (1 + n/2) { // the third segment ends with the last write
			all := maps.Clone(intact)
			all[name] = slices.Clone(all[name])
			all[name][at] ^= 4
			refused("a flipped bit in "+name, all)
		}
	}
	delete(intact, names[1])
	refused("a missing segment", intact)
}

// The process may be killed before its sync, or go on with a shorter write after an error.
func TestWritesWithoutASyncAreSyncedOrRemoved(t *testing.T) {
	dir, fails, synced := t.TempDir(), false, ""
	disktest.Intercept(t, dir, func(f *os.File) error {
		if fails {
			return errDisk
		}
		synced = f.Name()
		return nil
	})
	l, err := open(dir, 200)
	must(t, err)
	fail := func(index uint64) {
		fails = true
		if err := l.StoreLogs(entries(index, 1, 500)); !errors.Is(err, errDisk) {
			t.Fatalf("the write returns %v", err)
		}
		fails, synced = false, ""
	}
	must(t, l.StoreLogs(entries(1, 1, 5)))
	fail(2)
	must(t, errors.Join(l.StoreLogs(entries(2, 2, 100)), l.StoreLogs(entries(3, 2, 5))))
	fail(4)
	must(t, l.Close())
	l, err = open(dir, 200)
	must(t, err)
	defer l.Close()
	if got := content(t, l); len(got) != 4 || synced != l.segments[1].File.Name() {
		t.Errorf("%d entries, and the last sync was of %q", len(got), synced)
	}
}

func TestFewSmallWritesChangeTheLengthOfAFile(t *testing.T) {
	l, err := open(disktest.WithoutSyncs(t), segmentSize)
	must(t, err)
	defer l.Close()
	lengths := map[int64]bool{}
	for index := uint64(1); index <= 1000; index++ {
		if index == 500 { // cuts the zeros off, too
			must(t, l.StoreLogs(entries(index-1, 2, 500)))
		}
		must(t, l.StoreLogs(entries(index, 2, 500)))
		info, err := l.segments[0].File.Stat()
		must(t, err)
		lengths[info.Size()] = true
	}
	if len(lengths) > 5 {
		t.Errorf("1000 writes of 1 KB gave the file %d lengths", len(lengths))
	}
}

func TestDataOfGuestsIsNeverTakenForARecord(t *testing.T) {
	dir := t.TempDir()
	l, err := Open(dir)
	must(t, err)
	forged := &raft.Log{Index: 2, Data: salt(0).appendRecord(nil, &raft.Log{Index: 3}, true)}
	must(t, errors.Join(l.StoreLogs(entries(1, 1, 5)), l.StoreLog(forged)))
	s := l.segments[0]
	_, err = s.File.WriteAt(make([]byte, headerSize), s.offset(2))
	must(t, errors.Join(err, l.Close()))
	l, err = Open(dir)
	must(t, err)
	if got := content(t, l); len(got) != 1 {
		t.Errorf("%d entries are left", len(got))
	}
	must(t, l.Close())
	if err := l.StoreLog(forged); !errors.Is(err, raftlink.ErrClosed) {
		t.Errorf("a closed log returns %v", err)
	}
}

func TestEntriesAreReadWhileOthersComeAndGo(t *testing.T) {
	dir := disktest.WithoutSyncs(t)
	l, err := open(dir, 500)
	must(t, err)
	defer l.Close()
	const count = 2000
	var readers sync.WaitGroup
	defer readers.Wait()
	for behind := range uint64(3) {
		readers.Go(func() {
			for last, e := uint64(0), new(raft.Log); last < count; {
				var err error
				if last, err = l.LastIndex(); err == nil {
					err = l.GetLog(last-behind*9, e)
				}
				if !errors.Is(err, raft.ErrLogNotFound) && (err != nil || !same(e, entries(last-behind*9, 1, 20)[0])) {
					t.Errorf("entry %d: %+v, %v", last-behind*9, e, err)
					return
				}
			}
		})
	}
	for index := uint64(1); index <= count; index++ {
		if err := errors.Join(l.StoreLogs(entries(index, 1, 20)), l.DeleteRange(0, max(index, 20)-20)); err != nil {
			t.Error(err)
		}
	}
	if names := slices.Collect(maps.Keys(readFiles(t, dir))); len(names) > 5 {
		t.Errorf("20 entries take the files %s", strings.Join(names, ", "))
	}
}

func FuzzRecords(f *testing.F) {
	f.Add(salt(7).appendRecord(nil, entries(1, 1, 5)[0], true))
	f.Fuzz(func(t *testing.T, raw []byte) {
		e := new(raft.Log)
		if size := salt(7).readRecord(raw, 1, e); size > 0 && size != headerSize+len(e.Extensions)+len(e.Data) {
			t.Errorf("a record of %d bytes has %+v", size, e)
		}
		(&segment{salt: 7}).Resumes(raw)
	})
}

func TestOpenSyncsTheNamesThatAKilledProcessHasLeft(t *testing.T) {
	written, disk, left := t.TempDir(), disktest.New(t, t.TempDir()), t.TempDir()
	l, err := Open(filepath.Join(written, "log"))
	must(t, err)
	must(t, errors.Join(l.StoreLogs(entries(1, 1, 5)), l.Close(), os.CopyFS(disk.Dir, os.DirFS(written))))
	l, err = Open(filepath.Join(disk.Dir, "log"))
	must(t, err)
	defer l.Close()
	disk.AfterPowerFailure(left, 0)
	if files, err := os.ReadDir(filepath.Join(left, "log")); len(files) != 1 {
		t.Errorf("a power failure leaves the segments %v, %v", files, err)
	}
}

func TestWriteWithWrongIndexesReplacesNothing(t *testing.T) {
	l, err := Open(t.TempDir())
	must(t, err)
	defer l.Close()
	stored := entries(1, 1, 3, 9)
	must(t, l.StoreLogs(stored))
	for _, wrong := range [][]*raft.Log{{{Index: 0}}, {{Index: 1}, {Index: 3}}} {
		if err := l.StoreLogs(wrong); err == nil || !slices.EqualFunc(content(t, l), stored, same) {
			t.Errorf("a write from index %d returns %v, or has changed the log", wrong[0].Index, err)
		}
	}
}
