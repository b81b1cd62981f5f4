package pages

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestDeferredBlocksLookLikeWrittenOnesToAllViews(t *testing.T) {
	path := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		dir, f := NewDir(path, 1, nil), NewFile(path, nil)
		defer dir.Close()
		check := func(err error) {
			if err != nil {
				rt.Fatal(err)
			}
		}
		f.Attach(dir.Disk("db"), 0, 0, nil)
		check(os.WriteFile(f.disk.Name(), nil, 0o600))
		var (
			want  []byte
			views []View
			shown [][]byte
		)
		rt.Repeat(map[string]func(*rapid.T){
			"commit": func(rt *rapid.T) {
				blocks, deferred := rapid.Uint32Range(0, 6).Draw(rt, "blocks"), &Deferred{Stride: BlockSize}
				c, direct, staged := Commit{Size: int64(blocks) * BlockSize, Transactions: 1}, map[uint32][]byte{}, []byte{}
				want = slices.Concat(want, make([]byte, c.Size))[:c.Size]
				for n := range blocks {
					content := bytes.Repeat([]byte{byte(f.now.Transactions + 1), byte(n)}, BlockSize/2)
					switch how := rapid.IntRange(0, 2).Draw(rt, "how"); {
					case how == 0:
						continue
					case how == 1 || n == 0:
						direct[n] = content
					default:
						deferred.Numbers, deferred.Checksums = append(deferred.Numbers, n), append(deferred.Checksums, Checksum(content))
						staged = append(staged, content...)
						c.Deferred, deferred.From = deferred, bytes.NewReader(staged)
					}
					copy(want[n*BlockSize:], content)
				}
				check(f.Apply(c, func(write WriteFunc) (err error) {
					for n, content := range direct {
						err = errors.Join(err, write(n, Checksum(content), content))
					}
					return err
				}))
			},
			"move": func(*rapid.T) { check(f.settleLocked(1)) },
			"open": func(*rapid.T) { views, shown = append(views, f.View()), append(shown, want) },
			"close": func(rt *rapid.T) {
				if n := rapid.IntRange(0, len(views)).Draw(rt, "view"); n < len(views) {
					views[n].Close()
					views, shown = slices.Delete(views, n, n+1), slices.Delete(shown, n, n+1)
				}
			},
			"": func(rt *rapid.T) {
				for n, v := range views {
					got, err := io.ReadAll(io.NewSectionReader(NewChanges(v, ""), 0, v.Size()))
					if check(err); !bytes.Equal(got, shown[n]) {
						rt.Fatalf("view %d differs", n)
					}
				}
			},
		})
		check(f.Settle(func() {}))
		if got, err := os.ReadFile(f.disk.Name()); err != nil || !bytes.Equal(got, want) || f.Damage() != nil {
			rt.Fatalf("the file differs: %v, %v", err, f.Damage())
		}
	})
}

func TestViewGetsNoDamagedBlockFromBeforeADeferredCommit(t *testing.T) {
	f := openFile(t)
	must(t, fill(f, 0, 2, 7, 2*BlockSize))
	v := f.View()
	defer v.Close()
	zeros := &Deferred{From: bytes.NewReader(emptyBlock[:]), Numbers: []uint32{1}, Checksums: []uint32{emptyChecksum}}
	must(t, f.Apply(Commit{Size: 2 * BlockSize, Transactions: 1, Deferred: zeros}, func(WriteFunc) error { return nil }))
	spoil(t, f.disk, BlockSize)
	if _, err := read(v); !isDamage(err) {
		t.Errorf("the view returned %v", err)
	}
}
