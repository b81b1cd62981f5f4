package raftlink

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

func TestNoChangedByteIsReturned(t *testing.T) {
	dir := t.TempDir()
	path, stopped := filepath.Join(dir, "raft.db"), filepath.Join(dir, "stopped.db")
	const entries, size = 6, 900
	b := openBolt(t, path)
	fill(t, b, 1, entries, size)
	intact, used := readFile(t, path), map[uint64]bool{0: true, 1: true}
	p, err := readPages(b.file, used)
	must(t, err)
	must(t, p.walk(entriesBucket, walk{}))
	found := 0
	for at, was := range intact {
		// All of the structure is tried, but little of the padding and of the entries' data.
		if !used[uint64(at)/p.size] || uint64(at)%p.size > metaSize && at%97 != 0 && bytes.Count(intact[at-16:at+1], []byte{was}) > 16 {
			continue
		}
		flip := byte(1) << (at % 3)
		_, err := b.file.WriteAt([]byte{was ^ flip}, int64(at))
		must(t, err)
		read, verified := readAll(t, b, entries, size), b.Verify(t.Context(), damage.Now)
		if read != nil && !damage.Is(read) || damage.Is(read) != damage.Is(verified) {
			t.Fatalf("byte %d: reads return %v, and Verify %v", at, read, verified)
		}
		if read != nil {
			found++
			must(t, os.WriteFile(stopped, readFile(t, path), 0o600))
			if other, err := Open(raftboltdb.Options{Path: stopped, NoSync: true}); err == nil {
				// A changed pointer may lead to an outdated page. Only other voters can tell that.
				if err := readAll(t, other, entries, size); !errors.Is(err, raft.ErrLogNotFound) {
					t.Errorf("byte %d: Open accepts %v, and reads return %v", at, read, err)
				}
				must(t, other.Close())
			} else if !damage.Is(err) {
				t.Fatalf("byte %d: %v", at, err)
			}
		}
		_, err = b.file.WriteAt([]byte{was}, int64(at))
		must(t, err)
	}
	if found < 500 {
		t.Errorf("only %d changes were found", found)
	}
}

func TestFileThatIsHarmedWhileOpenIsReported(t *testing.T) {
	for name, harm := range map[string]func(path string, stale, now []byte) error{
		"emptied": func(path string, _, _ []byte) error { return os.Truncate(path, 0) },
		"cut off": func(path string, _, _ []byte) error { return os.Truncate(path, int64(4*os.Getpagesize())) },
		"deleted": func(path string, _, _ []byte) error { return os.Remove(path) },
		"zeroed":  func(path string, _, now []byte) error { return os.WriteFile(path, make([]byte, len(now)), 0o600) },
		"stale":   func(path string, stale, _ []byte) error { return os.WriteFile(path, stale, 0o600) },
		"replaced": func(path string, _, now []byte) error {
			return errors.Join(os.Remove(path), os.WriteFile(path, now, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "raft.db")
			b := openBolt(t, path)
			fill(t, b, 1, 49, 1000)
			stale := readFile(t, path)
			must(t, b.StoreLog(entryAt(50, 1000)))
			must(t, harm(path, stale, readFile(t, path)))
			if err := readAll(t, b, 50, 1000); err != nil && !damage.Is(err) {
				t.Error(err)
			}
			for _, err := range []error{
				b.Verify(t.Context(), damage.Now), b.StoreLog(entryAt(51, 1)), b.DeleteRange(1, 9), b.SetUint64(termKey, 8),
			} {
				if !damage.Is(err) {
					t.Errorf("a call returns %v", err)
				}
			}
		})
	}
}

// All checksums of such a file are right. With the old term, the node could vote twice.
func TestLostWriteOfATermIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	b := openBolt(t, path)
	fill(t, b, 1, 1, 5)
	stale := readFile(t, path)
	must(t, b.SetUint64(termKey, 8))
	must(t, os.WriteFile(path, stale, 0o600))
	if term, err := b.GetUint64(termKey); !damage.Is(err) {
		t.Errorf("got term %d, %v", term, err)
	}
}

// The fault leaves bbolt's mutexes locked. A write that was in flight waited for them forever, and
// so did Close. The mapping kept the file locked, so that it seemed to be in use by another agent.
func TestFaultDuringACallEndsAllCallsAndFreesTheFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.db")
	b := openBolt(t, path)
	fill(t, b, 1, 1, 5)
	intact, read := readFile(t, path), make(chan error, 1)
	written := b.write(valuesBucket, walk{}, func() error {
		read <- b.guard(func() error { return errors.Join(b.file.Truncate(0), b.entry(1, new(raft.Log))) })
		return b.store.Set(voteKey, nil)
	})
	for _, err := range []error{<-read, written, b.StoreLog(entryAt(2, 5))} {
		if !damage.Is(err) {
			t.Errorf("a call returns %v", err)
		}
	}
	must(t, errors.Join(b.Close(), os.WriteFile(path, intact, 0o600)))
	must(t, readAll(t, openBolt(t, path), 1, 5))
}

//test:later
func TestIntactFileIsNeverReported(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	rapid.Check(t, func(t *rapid.T) {
		options := raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), NoSync: true}
		must(t, os.RemoveAll(options.Path))
		b, err := Open(options)
		must(t, err)
		defer func() { must(t, b.Close()) }()
		want, index := map[uint64]*raft.Log{}, rapid.Uint64Range(1, 300)
		t.Repeat(map[string]func(*rapid.T){
			"store": func(t *rapid.T) {
				from, size := index.Draw(t, "from"), rapid.SampledFrom([]int{0, 90, 400, 4000}).Draw(t, "size")
				var batch []*raft.Log
				for n := range rapid.Uint64Range(1, 100).Draw(t, "entries") {
					want[from+n] = entryAt(from+n, size+int(n%7))
					batch = append(batch, want[from+n])
				}
				must(t, b.StoreLogs(batch))
			},
			"delete": func(t *rapid.T) {
				from, to := index.Draw(t, "from"), 2*index.Draw(t, "to")
				maps.DeleteFunc(want, func(index uint64, _ *raft.Log) bool { return from <= index && index <= to })
				must(t, b.DeleteRange(from, to))
			},
			"restart": func(t *rapid.T) {
				must(t, errors.Join(b.Verify(ctx, damage.Now), b.Close()))
				b, err = Open(options)
				must(t, err)
			},
			"": func(t *rapid.T) {
				at, e := index.Draw(t, "read"), new(raft.Log)
				err := b.GetLog(at, e)
				if errors.Is(err, raft.ErrLogNotFound) != (want[at] == nil) || want[at] != nil && !sameEntry(e, want[at]) {
					t.Fatalf("entry %d: %v", at, err)
				}
				if last, err := b.LastIndex(); err != nil || last != slices.Max(slices.AppendSeq([]uint64{0}, maps.Keys(want))) {
					t.Fatalf("the last index is %d: %v", last, err)
				}
			},
		})
	})
}

func TestCompactionIsNotTakenForDamage(t *testing.T) {
	b := openBolt(t, filepath.Join(t.TempDir(), "raft.db"))
	var done atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for !done.Load() {
			first, err := b.FirstIndex()
			if err == nil {
				err = b.GetLog(first, new(raft.Log))
			}
			if err == nil || errors.Is(err, raft.ErrLogNotFound) {
				err = b.Verify(t.Context(), damage.Now)
			}
			if err != nil {
				t.Error(err)
				return
			}
		}
	})
	for index := uint64(1); index <= 1000; index++ {
		must(t, errors.Join(b.StoreLog(entryAt(index, 700)), b.DeleteRange(0, max(index, 20)-20)))
	}
}
