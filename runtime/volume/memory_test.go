package volume

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestVolumeWithoutMemoryRefusesNamesAndStillWrites(t *testing.T) {
	r := newRig(t)
	r.memory = ram.New(16 << 20)
	v := r.start().volume
	file := v.Create(files.Regular, "")
	v.Link(files.VolumeRoot, "large", file)
	other := r.memory.Open(ram.Use{App: "other"})
	other.Add(16 << 20)
	r.refuses(v.Room(), files.ErrNoSpace)

	written, read := bytes.Repeat([]byte("content "), chunkSize), make([]byte, 8*chunkSize)
	_, err := v.Write(file, written, 0)
	if held := r.memory.Usage()[""][ram.Volumes]; held > 3*dirtyCopies*chunkSize {
		t.Errorf("%d bytes wait to be stored", held)
	}
	other.Close()
	r.must(err, v.Sync(t.Context()), v.Read(file, read, 0), v.Room())
	if held := r.memory.Usage()[""][ram.Volumes]; held != nameMemory || !bytes.Equal(read, written) {
		t.Errorf("the volume holds %d bytes, or the file differs", held)
	}
}

// Twenty seconds after a deploy, the old version's cache was still in the heap, without a charge.
func TestEndedVolumeDropsItsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life, end := context.WithCancel(t.Context())
		v, f := &Volume{life: life}, &file{}
		v.openAccounts()
		c, err := v.chunkLocked(f, 0)
		if err != nil {
			t.Error(err)
		}
		c.data = make([]byte, chunkSize)
		v.cache.file(c)
		end()
		if synctest.Wait(); len(f.chunks) > 0 {
			t.Errorf("%d bytes are still cached", v.cache.clean)
		}
	})
}

func TestEachFurtherGuestOfAVolumeIsChargedForItsNames(t *testing.T) {
	r := newRig(t)
	r.memory = ram.New(16 << 20)
	v := r.start().volume
	held := func(want int64) {
		t.Helper()
		r.must(v.Sync(t.Context()))
		r.equal(fmt.Sprint(r.memory.Usage()[""][ram.Volumes]), fmt.Sprint(want))
	}
	v.Link(files.VolumeRoot, "a", v.Create(files.Directory, ""))
	r.must(v.AddTree())
	held(nameMemory + treeMemory)
	v.Link(files.VolumeRoot, "b", v.Create(files.Directory, ""))
	held(2 * (nameMemory + treeMemory))
	other := r.memory.Open(ram.Use{App: "other"})
	other.Add(16 << 20)
	if v.AddTree() == nil {
		t.Error("a guest joins without memory")
	}
	other.Close()
	v.RemoveTree()
	held(2 * nameMemory)
}
