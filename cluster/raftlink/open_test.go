package raftlink

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/internal/boltfile"
)

var termKey, voteKey = []byte("CurrentTerm"), []byte("LastVoteCand")

const candidate = "10.0.0.1:7401"

func must(t interface{ Fatal(...any) }, err error) {
	if err != nil {
		t.Fatal(err)
	}
}

func entryAt(index uint64, size int) *raft.Log {
	return &raft.Log{Index: index, Term: 3, Type: raft.LogType(index % 2), Data: bytes.Repeat([]byte{byte(index)}, size)}
}

func sameEntry(a, b *raft.Log) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && bytes.Equal(a.Data, b.Data)
}

// fill stores a term, a vote, and entries of a size.
func fill(t *testing.T, s Store, from, to uint64, size int) {
	t.Helper()
	must(t, errors.Join(s.SetUint64(termKey, 7), s.Set(voteKey, []byte(candidate))))
	for index := from; index <= to; index++ {
		must(t, s.StoreLog(entryAt(index, size)))
	}
}

// readAll returns the first error of reading what fill has stored. Wrong content fails the test.
func readAll(t *testing.T, s Store, last uint64, size int) error {
	t.Helper()
	term, err := s.GetUint64(termKey)
	if err != nil {
		return err
	}
	vote, err := s.Get(voteKey)
	if err != nil {
		return err
	}
	if _, sealed := s.(*Bolt); term != 7 || sealed && string(vote) != candidate {
		t.Fatalf("the term is %d, and the vote %q", term, vote)
	}
	for index := uint64(1); index <= last; index++ {
		e := new(raft.Log)
		if err := s.GetLog(index, e); err != nil {
			return err
		}
		if _, sealed := s.(*Bolt); !sameEntry(e, entryAt(index, size)) || sealed && e.Extensions != nil {
			t.Fatalf("entry %d is %+v", index, e)
		}
	}
	return nil
}

func openBolt(t *testing.T, path string) *Bolt {
	t.Helper()
	b, err := Open(raftboltdb.Options{Path: path, NoSync: true})
	must(t, err)
	t.Cleanup(func() { must(t, b.Close()) })
	return b
}

// openOld opens a file as the versions without checksums do.
func openOld(t *testing.T, path string) *raftboltdb.BoltStore {
	t.Helper()
	s, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true, BoltOptions: &bbolt.Options{NoFreelistSync: true}})
	must(t, err)
	return s
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	must(t, err)
	return raw
}

// Without checks, bbolt ends the process with SIGBUS or a panic.
func TestDamagedFileIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	b := openBolt(t, path)
	const entries, size = 40, 1000
	fill(t, b, 1, entries, size)
	must(t, b.Close())
	intact, pageSize := readFile(t, path), os.Getpagesize()
	reported := func(content []byte) bool {
		t.Helper()
		must(t, os.WriteFile(path, content, 0o600))
		b, err := Open(raftboltdb.Options{Path: path, NoSync: true})
		if err == nil {
			must(t, errors.Join(readAll(t, b, entries, size), b.Close()))
		} else if damaged, ok := errors.AsType[*damage.Error](err); !ok || damaged.Path != path {
			t.Error(err)
		}
		return err != nil
	}
	if reported(intact) {
		t.Error("an intact file is reported")
	}
	for name, content := range map[string][]byte{
		"cut off":           intact[:len(intact)/4],
		"almost empty":      intact[:100],
		"without its start": append(make([]byte, 2*pageSize), intact[2*pageSize:]...),
		"of another kind":   bytes.Repeat([]byte("text\n"), 10000),
	} {
		if !reported(content) {
			t.Errorf("a file is not reported that is %s", name)
		}
	}
	for at := 0; at < len(intact); at += pageSize {
		content := bytes.Clone(intact)
		clear(content[at : at+pageSize])
		reported(content)
	}
}

func TestOlderVersionsAndThisOneTakeTurnsWithAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	const size = sealStep / 4
	for turn := range uint64(2) {
		old := openOld(t, path)
		fill(t, old, 6*turn+1, 6*turn+5, size)
		must(t, errors.Join(readAll(t, old, 6*turn+5, size), old.Close()))

		b := openBolt(t, path)
		must(t, b.StoreLog(entryAt(6*turn+6, size)))
		must(t, errors.Join(readAll(t, b, 6*turn+6, size), b.Verify(t.Context(), damage.Now), b.Close()))
	}
}

// A crash leaves some transactions of the migration, so each mix of entries must work.
func TestInterruptedMigrationIsCompleted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	old := openOld(t, path)
	fill(t, old, 1, 9, 50)
	must(t, old.StoreLogs([]*raft.Log{sealEntry(entryAt(1, 50)), sealEntry(entryAt(5, 50))}))
	must(t, errors.Join(old.Set(termKey, seal(keyOf(7), termKey)), old.Close()))
	b := openBolt(t, path)
	must(t, errors.Join(readAll(t, b, 9, 50), b.Close()))

	data := entryAt(9, 50).Data
	must(t, os.WriteFile(path, bytes.ReplaceAll(readFile(t, path), data, append([]byte{1}, data[1:]...)), 0o600))
	if _, err := Open(raftboltdb.Options{Path: path}); !damage.Is(err) {
		t.Errorf("a change in a migrated entry: %v", err)
	}
}

func TestEntryFromAnOlderLeaderWithOurFileLosesItsSeal(t *testing.T) {
	b := openBolt(t, filepath.Join(t.TempDir(), "raft.db"))
	fill(t, b, 1, 1, 5)
	must(t, errors.Join(b.StoreLog(sealEntry(entryAt(2, 5))), readAll(t, b, 2, 5)))
}

func TestDataDoesNotMakeAnEntryLookOld(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	b := openBolt(t, path)
	must(t, errors.Join(b.StoreLog(&raft.Log{Index: 1, Data: []byte("\xaaExtensions\xc0")}), b.Close()))
	must(t, openBolt(t, path).Verify(t.Context(), damage.Now))
}

func TestFileInUseIsNotDamaged(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.db")
	openBolt(t, path)
	if _, err := Open(raftboltdb.Options{Path: path}); err == nil || damage.Is(err) || !strings.Contains(err.Error(), "in use") {
		t.Error(err)
	}
}

// A power failure during the first start left a file of zeros, which every later start refused.
func TestPowerFailureLeavesNoHalfOfANewFile(t *testing.T) {
	disk, left := disktest.New(t, t.TempDir()), t.TempDir()
	disktest.Intercept(t, left, func(*os.File) error { return nil })
	disk.BeforeSync(func(string) error {
		disk.BeforeSync(nil) // the disk doesn't see the syncs of bbolt's later commits
		for seed := range uint64(40) {
			disk.AfterPowerFailure(left, seed)
			must(t, openBolt(t, filepath.Join(left, "raft.db")).Close())
		}
		return nil
	})
	openBolt(t, filepath.Join(disk.Dir, "raft.db"))
}

func TestNameOfANewFileSurvivesAPowerFailure(t *testing.T) {
	disk, left := disktest.New(t, t.TempDir()), t.TempDir()
	openBolt(t, filepath.Join(disk.Dir, "raft.db"))
	disk.AfterPowerFailure(left, 0)
	_, err := os.Stat(filepath.Join(left, "raft.db"))
	must(t, err)
}

// A node gives up a damaged copy, so a failure of the system must not look like damage.
func TestFileThatCannotBeOpenedIsNotDamaged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	must(t, os.Symlink(path, path))
	if _, err := Open(raftboltdb.Options{Path: path}); err == nil || damage.Is(err) {
		t.Errorf("got %v", err)
	}
}

func TestFileThatHasLostOnlyFreePagesIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	b := openBolt(t, path)
	fill(t, b, 1, 1, 1<<20)
	must(t, errors.Join(b.DeleteRange(1, 1), b.SetUint64(termKey, 8), b.Close(), os.Truncate(path, 1<<19)))
	if _, err := Open(raftboltdb.Options{Path: path}); !damage.Is(err) {
		t.Errorf("got %v", err)
	}
}

// The entries of older versions have no checksums that would show this.
func TestOldEntryUnderAnotherIndexIsReported(t *testing.T) {
	const index = 0x123456
	for _, wrong := range []uint64{0, index + 1} {
		path := filepath.Join(t.TempDir(), "raft.db")
		old := openOld(t, path)
		must(t, errors.Join(old.StoreLog(entryAt(index, 5)), old.Close()))
		must(t, os.WriteFile(path, bytes.ReplaceAll(readFile(t, path), keyOf(index), keyOf(wrong)), 0o600))
		if _, err := Open(raftboltdb.Options{Path: path}); !damage.Is(err) {
			t.Errorf("index %d gives %v", wrong, err)
		}
	}
}

// A disk that failed reads ended the node with SIGBUS while bbolt opened a new file. A file that is
// cut off after its meta pages gives the same signal.
func TestFaultWhileANewFileIsOpenedIsNotDamage(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "raft.db")
	var intact []byte
	disktest.Intercept(t, dir, func(f *os.File) error {
		if f.Name() != path+unfinished {
			return nil
		}
		intact = readFile(t, f.Name())
		return os.Truncate(f.Name(), int64(2*os.Getpagesize()))
	})
	if _, err := Open(raftboltdb.Options{Path: path, NoSync: true}); !errors.Is(err, boltfile.ErrPanicked) || damage.Is(err) {
		t.Fatalf("got %v", err)
	}
	must(t, os.WriteFile(path, intact, 0o600))
	fill(t, openBolt(t, path), 1, 1, 5)
}
