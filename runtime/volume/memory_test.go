package volume

import (
	"bytes"
	"testing"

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
