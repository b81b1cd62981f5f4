package volume

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func appendTo(root *files.File, name string, content []byte) error {
	f, err := root.Open(name, files.How{Create: true})
	if err != nil {
		return err
	}
	defer f.Close()
	_, _, err = f.Append(content)
	return err
}

// noise returns bytes that are no valid text, and often zero.
func noise(random *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for n := range b {
		b[n] = byte(max(0, random.IntN(300)-44))
	}
	return b
}

// storeBatch stores all changes, and returns the batch.
func (m mounted) storeBatch() *batch {
	m.Helper()
	number := m.volume.Batch() + 1
	b := m.volume.begin(number)
	m.must(m.volume.store(m.Context(), b))
	m.volume.end(b, number, nil)
	return b
}

// randomAppend mostly appends to a file. It also writes near its end, and cuts or extends it.
func randomAppend(random *rand.Rand, size int64) func(*files.File) error {
	const name = "data/log"
	sizes := []int{1, 1, 100, 100, 100, 3000, 3000, pageSize - int(size%pageSize), 3 * pageSize}
	content, near := noise(random, sizes[random.IntN(len(sizes))]), max(0, size-pageSize+random.Int64N(2*pageSize))
	switch random.IntN(30) {
	case 0, 1:
		return func(root *files.File) error { return write(root, name, near, content) }
	case 2:
		return func(root *files.File) error { return write(root, name, near, nil) }
	case 3:
		next := []int64{0, chunkSize - pageSize - 50, chunkSize - 50, chunkSize}[random.IntN(4)]
		return func(root *files.File) error { return write(root, name, next, nil) }
	}
	return func(root *files.File) error { return appendTo(root, name, content) }
}

// After each batch, a reader looks at what a crash would leave. Batches fail before and after they
// are stored, and the process is killed before, during and after them.
//
//test:later
func TestLogSurvivesAKillBetweenAnyTwoSteps(t *testing.T) {
	r := newRig(t)
	random, plain := rand.New(rand.NewPCG(3, 4)), files.New(files.Config{Limit: 1 << 30})
	defer plain.Close()
	m, model := r.mount(), plain.Root()
	r.must(model.Mkdir("data"), appendTo(model, "data/log", nil), appendTo(m.File, "data/log", nil))
	content := func() []byte {
		f, err := model.Open("data/log", files.How{})
		r.must(err)
		defer f.Close()
		b := make([]byte, f.Info().Size)
		_, err = f.Read(b, 0)
		r.must(err)
		return b
	}
	work := func() {
		info, err := model.Lookup("data/log", false)
		change := randomAppend(random, info.Size)
		r.must(err, change(m.File), change(model))
	}
	m.storeBatch()
	reader, stored, patches := r.tables(), content(), 0
	for number := int64(2); number < 600; number++ {
		work()
		b, sent, fate := m.volume.begin(number), content(), random.IntN(24)
		if b == nil {
			continue
		}
		if random.IntN(2) == 0 {
			work()
		}
		if fate > 1 {
			r.must(m.volume.store(t.Context(), b))
			stored, patches = sent, patches+b.count("patch")
		}
		switch fate {
		case 0, 2: // killed
			m = r.mount()
			r.must(write(model, "data/log", 0, nil), appendTo(model, "data/log", stored))
		case 1, 3:
			m.volume.end(b, number, errors.New("no answer"))
		default:
			m.volume.end(b, number, nil)
		}
		if got := r.storedLog(reader); !bytes.Equal(got, stored) {
			t.Fatalf("after batch %d, the stored %d bytes differ from the %d that were sent", number, len(got), len(stored))
		}
	}
	if patches < 100 {
		t.Errorf("only %d patches were tried", patches)
	}
}

func (b *batch) count(what string) (rows int) {
	for _, row := range b.rows {
		if row[0] == what {
			rows++
		}
	}
	return rows
}

// storedLog reads the only file of the volume, as `volume get` does.
func (r *rig) storedLog(run Run) []byte {
	v, err := Open(r.Context(), Config{Read: run, Blobs: &r.blobs, Bucket: "b", Explain: r.Logf})
	r.must(err)
	log := v.Names()[files.VolumeRoot][0]
	content := make([]byte, log.Size)
	r.must(v.Read(log.File, content, 0))
	return content
}

// Each batch stored the last page again, or the last mebibyte if it had three pages.
func TestAppendsCostInProportionToTheirSize(t *testing.T) {
	r := newRig(t)
	random := rand.New(rand.NewPCG(5, 6))
	for _, c := range []struct{ before, each, batches int }{
		{0, 100, 400},
		{chunkSize + chunkSize/2, 100, 400},
		{0, 3 * pageSize, 50},
	} {
		m := r.mount()
		r.must(write(m.File, "data/log", 0, nil), appendTo(m.File, "data/log", noise(random, c.before)))
		m.storeBatch()
		m = r.mount()
		var sent int64
		for range c.batches {
			r.must(appendTo(m.File, "data/log", noise(random, c.each)))
			sent += m.storeBatch().bytes
		}
		if appended := int64(c.each * c.batches); sent > 5*appended {
			t.Errorf("%+v: %d bytes were stored for %d", c, sent, appended)
		}
	}
}

// The zeros after the end made the chunk look full.
func TestLogNearTheEndOfItsChunkBecomesABlobOnlyThere(t *testing.T) {
	r := newRig(t)
	m := r.mount()
	r.must(write(m.File, "data/log", chunkSize-4, []byte("a")))
	m.storeBatch()
	for _, want := range []int{0, 0, 1} {
		m = r.mount()
		r.must(appendTo(m.File, "data/log", []byte("b")))
		m.storeBatch()
		if r.countBlobs() != want {
			t.Fatalf("there are %d blobs, want %d", r.countBlobs(), want)
		}
	}
}

func TestPatchOfAMissingPageFailsAndTheNextBatchMendsIt(t *testing.T) {
	r := newRig(t)
	m, run := r.mount(), r.tables()
	for _, line := range []string{"one ", "two "} {
		r.must(appendTo(m.File, "data/log", []byte(line)))
		m.storeBatch()
	}
	r.exec(run, "DELETE FROM contents")
	r.must(appendTo(m.File, "data/log", []byte("three")))
	b := m.volume.begin(3)
	err := m.volume.store(t.Context(), b)
	if err == nil {
		t.Fatal("the patch was acknowledged")
	}
	m.volume.end(b, 3, err)
	m.storeBatch()
	if got := string(r.storedLog(run)); got != "one two three" {
		t.Errorf("the log has %q", got)
	}
}
