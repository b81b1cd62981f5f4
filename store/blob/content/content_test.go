package content

import (
	"bytes"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB) *Store {
	t.Helper()
	s, err := Open(filepath.Join(t.TempDir(), "blobs"))
	must(t, err)
	return s
}

func put(t testing.TB, s *Store, content []byte) Hash {
	t.Helper()
	w, err := s.Create()
	must(t, err)
	for part := range slices.Chunk(content, 100_000) {
		_, err := w.Write(part)
		must(t, err)
	}
	must(t, w.Place(sha256.Sum256(content)))
	must(t, w.Close())
	return sha256.Sum256(content)
}

func read(t testing.TB, s *Store, h Hash, size int) ([]byte, error) {
	t.Helper()
	f, err := s.Open(h, int64(size))
	must(t, err)
	r := blob.NewReader(f, int64(size))
	defer r.Close()
	return io.ReadAll(r)
}

func TestChangedFilesNeverReturnOtherBytes(t *testing.T) {
	const piece = blob.PieceSize
	content := blobtest.Content(1, 2*piece+10)
	for name, change := range map[string]func(file, other []byte) []byte{
		"bit":      func(file, _ []byte) []byte { file[piece+5] ^= 1; return file },
		"checksum": func(file, _ []byte) []byte { file[len(file)-1] ^= 1; return file },
		"cut":      func(file, _ []byte) []byte { return file[:len(file)-1] },
		"empty":    func(_, _ []byte) []byte { return nil },
		"zeros":    func(file, _ []byte) []byte { return make([]byte, len(file)) },
		"other":    func(_, other []byte) []byte { return other },
		"moved": func(file, _ []byte) []byte {
			copy(file[piece:], file[:piece])
			copy(file[len(content)+sumSize:], file[len(content):][:sumSize])
			return file
		},
	} {
		s := open(t)
		h := put(t, s, content)
		file, err := os.ReadFile(s.Path(h))
		must(t, err)
		other, err := os.ReadFile(s.Path(put(t, s, blobtest.Content(2, len(content)))))
		must(t, err)
		must(t, os.WriteFile(s.Path(h), change(file, other), 0o600))
		if got, err := read(t, s, h, len(content)); !damage.Is(err) || !bytes.HasPrefix(content, got) {
			t.Errorf("%s: got %d bytes, and %v", name, len(got), err)
		}
	}
}

func TestVerifyFindsAContentUnderAnotherHash(t *testing.T) {
	s := open(t)
	w, err := s.Create()
	must(t, err)
	must(t, w.Place(Hash{1}))
	f, err := s.Open(Hash{1}, 0)
	must(t, err)
	defer f.Close()
	if err := f.Verify(t.Context(), damage.Now); !damage.Is(err) {
		t.Errorf("got %v", err)
	}
}

func TestSweepKeepsWhatWasPlacedOrKeptSinceItBegan(t *testing.T) {
	s := open(t)
	unused, placed, kept := put(t, s, []byte("a")), put(t, s, []byte("b")), put(t, s, []byte("c"))
	sweep := s.BeginSweep()
	defer sweep.End()
	put(t, s, []byte("b"))
	s.Keep(kept)
	must(t, s.Each(func(h Hash) error { _, err := sweep.Delete(h); return err }))
	if s.Has(unused) || !s.Has(placed) || !s.Has(kept) {
		t.Errorf("unused: %t, placed: %t, kept: %t", s.Has(unused), s.Has(placed), s.Has(kept))
	}
}

func TestStartDeletesUnfinishedUploads(t *testing.T) {
	s := open(t)
	w, err := s.Create()
	must(t, err)
	defer w.file.Close()
	_, err = Open(s.files.Dir)
	must(t, err)
	if _, err := os.Stat(w.file.Name()); !os.IsNotExist(err) {
		t.Errorf("got %v", err)
	}
}

func FuzzFilesHaveTheirContentOrAreDamaged(f *testing.F) {
	s, content := open(f), []byte("content")
	h := put(f, s, content)
	good, err := os.ReadFile(s.Path(h))
	must(f, err)
	f.Add(good)
	f.Add(good[1:])
	f.Fuzz(func(t *testing.T, file []byte) {
		must(t, os.WriteFile(s.Path(h), file, 0o600))
		if got, err := read(t, s, h, len(content)); !damage.Is(err) && !bytes.Equal(got, content) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
