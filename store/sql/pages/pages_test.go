package pages

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func openFile(t *testing.T) *File {
	t.Helper()
	return fileIn(t, NewDir(t.TempDir(), 1, nil), "db")
}

func fileIn(t *testing.T, dir *Dir, name string) *File {
	t.Helper()
	disk, err := dir.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	f := NewFile(dir.path, nil)
	f.Attach(disk, 0, 0, nil)
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// fill applies a transaction that fills blocks with a byte.
func fill(f *File, first, count uint32, with byte, size int64) error {
	return f.Apply(Commit{Size: size, Transactions: 1}, func(write WriteFunc) (err error) {
		block := bytes.Repeat([]byte{with}, BlockSize)
		for n := range count {
			err = errors.Join(err, write(first+n, Checksum(block), block))
		}
		return err
	})
}

func read(r Reader) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(NewChanges(r, ""), 0, r.Size()))
}

func resized(b []byte, size int64) []byte {
	return append(slices.Clone(b), make([]byte, max(0, size-int64(len(b))))...)[:size]
}

func TestViewsKeepShowingTheirMoment(t *testing.T) {
	f := openFile(t)
	rapid.Check(t, func(t *rapid.T) {
		type opened struct {
			View
			want []byte
		}
		var (
			views []opened
			model []byte
		)
		if err := fill(f, 0, 0, 0, 0); err != nil {
			t.Fatal(err)
		}
		defer func() {
			for _, v := range views {
				v.Close()
			}
		}()
		t.Repeat(map[string]func(*rapid.T){
			"apply": func(t *rapid.T) {
				size := 512 * rapid.Int64Range(0, 100).Draw(t, "size")
				first := rapid.Uint32Range(0, Blocks(size)).Draw(t, "first")
				count := rapid.Uint32Range(0, Blocks(size)-first).Draw(t, "count")
				with := rapid.Byte().Draw(t, "with")
				if err := fill(f, first, count, with, size); err != nil {
					t.Fatal(err)
				}
				model = resized(model, size)
				copy(model[min(int64(first)*BlockSize, size):], bytes.Repeat([]byte{with}, int(count)*BlockSize))
			},
			"open": func(*rapid.T) { views = append(views, opened{f.View(), model}) },
			"close": func(t *rapid.T) {
				if len(views) > 0 {
					n := rapid.IntRange(0, len(views)-1).Draw(t, "view")
					views[n].Close()
					views = slices.Delete(views, n, n+1)
				}
			},
			"": func(t *rapid.T) {
				want, _ := Checksums(bytes.NewReader(model), int64(len(model)))
				var sum uint64
				for n, checksum := range want {
					sum += weight(uint32(n), checksum)
				}
				if got, now := f.Checksums(); !slices.Equal(got, want) || now.Sum != sum {
					t.Fatalf("the checksums are %x with the sum %x, want %x and %x", got, now.Sum, want, sum)
				}
				for n, v := range views {
					if got, err := read(v); err != nil || !bytes.Equal(got, v.want) {
						t.Fatalf("view %d has changed: %v", n, err)
					}
				}
			},
		})
	})
	if len(f.generations) > 0 {
		t.Errorf("%d generations are left", len(f.generations))
	}
}

func TestOldestViewEndsWhenViewsNeedTooMuchSpace(t *testing.T) {
	const count = leastSaved/4 + 1
	f := openFile(t)
	var views []View
	for n := range 5 {
		views = append(views, f.View())
		if err := fill(f, 0, count, byte(n+1), count*BlockSize); err != nil {
			t.Fatal(err)
		}
	}
	got := []byte{0}
	if err := views[1].ReadBlock(count-1, 0, got); !errors.Is(err, ErrTooOld) {
		t.Errorf("the oldest view with content returned %v", err)
	}
	if err := views[2].ReadBlock(count-1, 0, got); err != nil || got[0] != 2 {
		t.Errorf("the next one returned %v, %v", got, err)
	}
	for _, v := range views {
		v.Close()
	}
}

func TestChangesBehaveLikeAFile(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		c := NewChanges(nil, dir)
		defer c.Close()
		for range inMemory - 2 { // so that it soon needs its file
			if err := c.written.grow(); err != nil {
				t.Fatal(err)
			}
		}
		var model []byte
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			at := rapid.Int64Range(0, int64(len(model))).Draw(t, "at")
			if rapid.IntRange(0, 3).Draw(t, "kind") == 0 {
				c.Truncate(at)
				model = model[:at]
				continue
			}
			length := rapid.SampledFrom([]int{1, 512, BlockSize + 8, 3 * BlockSize}).Draw(t, "length")
			data := bytes.Repeat([]byte{rapid.Byte().Draw(t, "with"), 1, 2}, length)[:length]
			if _, err := c.WriteAt(data, at); err != nil {
				t.Fatal(err)
			}
			model = resized(model, max(int64(len(model)), at+int64(length)))
			copy(model[at:], data)
		}
		if got, err := read(c); err != nil || !bytes.Equal(got, model) {
			t.Fatalf("read %d bytes that differ from the %d written: %v", len(got), len(model), err)
		}
	})
}
