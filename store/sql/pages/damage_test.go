package pages

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

func isDamage(err error) bool {
	_, is := errors.AsType[*DamageError](err)
	return is
}

func spoil(t *testing.T, file io.WriterAt, at int64) {
	t.Helper()
	if _, err := file.WriteAt([]byte{0xff}, at); err != nil {
		t.Fatal(err)
	}
}

func TestDamagedFileServesNothingUntilItIsMended(t *testing.T) {
	f := openFile(t)
	if err := fill(f, 0, 4, 7, 4*BlockSize); err != nil {
		t.Fatal(err)
	}
	spoil(t, f.disk, 2*BlockSize+100)
	for _, n := range []uint32{2, 1, 0} { // a read of another part of the block finds it
		if err := f.ReadBlock(n, 0, make([]byte, 10)); !isDamage(err) {
			t.Errorf("block %d: %v", n, err)
		}
	}
	for _, with := range []byte{8, 7} {
		took, err := f.Mend(2, bytes.Repeat([]byte{with}, BlockSize))
		good, err2 := f.Recover()
		if right := with == 7; took != right || good != right || err != nil || err2 != nil {
			t.Errorf("a block of %d was taken: %t, and the file is good: %t; %v, %v", with, took, good, err, err2)
		}
	}
	if got, err := read(f.View()); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{7}, 4*BlockSize)) {
		t.Errorf("the content differs: %v", err)
	}
}

func TestViewDoesNotKeepADamagedBlock(t *testing.T) {
	f := openFile(t)
	if err := fill(f, 0, 4, 7, 4*BlockSize); err != nil {
		t.Fatal(err)
	}
	v := f.View()
	defer v.Close()
	spoil(t, f.disk, 2*BlockSize)
	if err := fill(f, 2, 1, 8, 4*BlockSize); err != nil {
		t.Fatal(err)
	}
	if good, err := f.Recover(); !good {
		t.Errorf("the transaction hasn't repaired the file: %v", err)
	}
	if _, err := read(v); !isDamage(err) {
		t.Errorf("the view returned %v", err)
	}
}

func TestTemporaryFileIsChecked(t *testing.T) {
	c := NewChanges(nil, t.TempDir())
	defer c.Close()
	if _, err := c.WriteAt(make([]byte, (inMemory+1)*BlockSize), 0); err != nil {
		t.Fatal(err)
	}
	spoil(t, c.written.file, 5)
	if _, err := read(c); !errors.Is(err, errTemporary) {
		t.Errorf("the read returned %v", err)
	}
}

// After a crash, the disk may already lack the end of a block that the checksum still includes.
func TestShrinkingWithinABlockCanBeAppliedAgain(t *testing.T) {
	f := openFile(t)
	if err := fill(f, 0, 2, 7, 2*BlockSize); err != nil {
		t.Fatal(err)
	}
	checksums, _ := f.Checksums()
	shrink := func(f *File) error {
		return errors.Join(fill(f, 0, 0, 0, BlockSize+2048), fill(f, 0, 0, 0, BlockSize+1024))
	}
	again := NewFile(f.dir, nil)
	disk := NewDir(f.dir, 1, nil).Disk("db")
	again.Attach(disk, 2*BlockSize, 1, checksums)
	defer again.Close()
	if err := errors.Join(shrink(f), disk.Truncate(2*BlockSize), shrink(again)); err != nil {
		t.Fatal(err)
	}
	again.CatchUp()
	if _, err := read(again.View()); err != nil || again.State() != f.State() {
		t.Errorf("the state is %+v, want %+v: %v", again.State(), f.State(), err)
	}
}

func TestBlocksThatAreWrittenDuringAWatchAreNotDecided(t *testing.T) {
	f := openFile(t)
	if err := fill(f, 0, 4, 7, 4*BlockSize); err != nil {
		t.Fatal(err)
	}
	w := f.Watch()
	defer w.Close()
	if err := errors.Join(fill(f, 1, 1, 7, 3*BlockSize), fill(f, 0, 0, 0, 4*BlockSize)); err != nil {
		t.Fatal(err)
	}
	w.Decide(func(_, own uint32, _ bool) uint32 { return own + 1 })
	if bad := f.Bad(); len(bad) != 2 || bad[0] == Unknown || bad[2] == Unknown || f.State().Epoch == 0 {
		t.Errorf("the bad blocks are %v in epoch %d", bad, f.State().Epoch)
	}
}

func TestFileThatIsWrittenAgainAfterItsDeletionIsSynced(t *testing.T) {
	f, left := openFile(t), t.TempDir()
	must(t, fill(f, 0, 1, 7, BlockSize))
	power := disktest.New(t, filepath.Dir(f.disk.Name()))
	must(t, os.Remove(f.disk.Name()))
	must(t, f.CheckPath())
	must(t, atomicfile.SyncPath(power.Dir)) // the caller's part
	power.AfterPowerFailure(left, 0)
	if got, err := os.ReadFile(filepath.Join(left, "db")); !bytes.Equal(got, bytes.Repeat([]byte{7}, BlockSize)) {
		t.Errorf("%d bytes are left: %v", len(got), err)
	}
}
