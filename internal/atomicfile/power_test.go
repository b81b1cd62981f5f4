package atomicfile_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

var errDisk = errors.New("the disk failed")

// underPowerFailures makes some changes, each until it succeeds, on a disk whose syncs often fail.
// Before each sync and after each change, check gets what a power failure leaves. It must find the
// first done changes, and may find the next one.
func underPowerFailures(t *testing.T, begin func(dir string) func(n int) error, check func(t *rapid.T, dir string, done int)) {
	t.Helper()
	tempDir, left := t.TempDir, t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		disk, done := disktest.New(t, tempDir()), 0
		change := begin(disk.Dir)
		cut := func() {
			disk.AfterPowerFailure(left, rapid.Uint64().Draw(t, "losses"))
			check(t, left, done)
		}
		disk.BeforeSync(func(string) error {
			if cut(); rapid.IntRange(0, 5).Draw(t, "fails") == 5 {
				return errDisk
			}
			return nil
		})
		for ; done < 4; cut() {
			if err := change(done + 1); err == nil {
				done++
			} else if !errors.Is(err, errDisk) {
				t.Fatal(err)
			}
		}
	})
}

// version returns the content for a change.
func version(n int) []byte { return bytes.Repeat([]byte{byte(n)}, 50*n) }

//test:later
func TestReplacedFileIsOldOrNew(t *testing.T) {
	underPowerFailures(t, func(dir string) func(int) error {
		return func(n int) error {
			if err := atomicfile.MkdirAll(dir + "/a/b/"); err != nil {
				return err
			}
			return atomicfile.Write(dir+"/a/b/file", version(n))
		}
	}, func(t *rapid.T, dir string, done int) {
		if got, err := os.ReadFile(dir + "/a/b/file"); !bytes.Equal(got, version(done)) && !bytes.Equal(got, version(done+1)) {
			t.Fatalf("after %d changes, the file has %v, %v", done, got, err)
		}
	})
}

//test:later
func TestPlacedContentsStayAndAreWhole(t *testing.T) {
	in := func(dir string) *atomicfile.Contents { return &atomicfile.Contents{Dir: dir + "/store", Spread: true} }
	hash := func(b []byte) string { return fmt.Sprintf("%x", sha256.Sum256(b)) }
	underPowerFailures(t, func(dir string) func(int) error {
		return func(n int) error {
			f, err := in(dir).Create("tmp/*")
			if err != nil {
				return err
			}
			_, err = f.Write(version(n))
			return errors.Join(err, in(dir).Place(f, hash(version(n))), f.Close())
		}
	}, func(t *rapid.T, dir string, done int) {
		all, err := in(dir).List()
		for n := 1; n <= done; n++ {
			if err != nil || !slices.Contains(all, hash(version(n))) {
				t.Fatalf("content %d is lost: %v, %v", n, all, err)
			}
		}
		for _, digits := range all {
			if got, err := os.ReadFile(in(dir).Path(digits)); hash(got) != digits {
				t.Fatalf("%s has %v, %v", digits, got, err)
			}
		}
	})
}

// envelopes is a format with one record in each write.
type envelopes struct{ atomicfile.Envelope }

var format = envelopes{atomicfile.Envelope{Magic: "test", Limit: 1000}}

func (e envelopes) Resumes(rest []byte) bool { return e.Record(rest) > 0 }

func (e envelopes) Record(rest []byte) int {
	r := bytes.NewReader(rest)
	if _, err := e.Open(r); err != nil {
		return 0
	}
	return len(rest) - r.Len()
}

func TestLogKeepsItsRecordsAndTearsOnlyItsEnd(t *testing.T) {
	underPowerFailures(t, func(dir string) func(int) error {
		f, err := os.Create(dir + "/log")
		if err := errors.Join(err, atomicfile.SyncPath(dir)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		log := &atomicfile.Log{File: f, PadUpTo: 300}
		return func(n int) error { return log.Append(format.Seal(version(n))) }
	}, func(t *rapid.T, dir string, done int) {
		content, err := os.ReadFile(dir + "/log")
		found := 0
		for p := range atomicfile.Scan(content, 0, format) {
			if p.Intact && bytes.Equal(content[p.From:p.To], format.Seal(version(found+1))) {
				found++
			} else if !p.Torn {
				t.Fatalf("after %d records: %+v", found, p)
			}
		}
		if err != nil || found < done {
			t.Fatalf("%d of %d records are left: %v", found, done, err)
		}
	})
}

func TestChangedBitBeforeALaterWriteIsDamage(t *testing.T) {
	record := format.Seal(version(1))
	want := []atomicfile.Part{{To: len(record)}, {From: len(record), To: 2 * len(record), Intact: true}}
	for bit := range 8 * len(record) {
		content := slices.Concat(record, record)
		content[bit/8] ^= 1 << (bit % 8)
		if got := slices.Collect(atomicfile.Scan(content, 0, format)); !slices.Equal(got, want) {
			t.Fatalf("bit %d: %+v", bit, got)
		}
	}
}

// The other tests prove nothing if the simulated disk forgives a missing sync.
func TestSimulatedDiskLosesWhatLacksASync(t *testing.T) {
	for _, synced := range [][]string{{"a/file", "a"}, {"a/file", "."}, {"a", "."}, {"a/file", "a", "."}} {
		disk, left := disktest.New(t, t.TempDir()), t.TempDir()
		err := errors.Join(os.Mkdir(disk.Dir+"/a", 0o700), os.WriteFile(disk.Dir+"/a/file", version(1), 0o600))
		for _, name := range synced {
			err = errors.Join(err, atomicfile.SyncPath(filepath.Join(disk.Dir, name)))
		}
		disk.AfterPowerFailure(left, 0)
		if got, _ := os.ReadFile(left + "/a/file"); err != nil || bytes.Equal(got, version(1)) != (len(synced) == 3) {
			t.Errorf("with syncs of %v, the file has %v: %v", synced, got, err)
		}
	}
}
