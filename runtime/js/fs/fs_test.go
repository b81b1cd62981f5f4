package jsfs

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// unsyncable is a volume with one empty file, which takes writes but can't commit them.
type unsyncable struct{ files.Volume }

func (unsyncable) Names() map[uint64][]files.Stored {
	return map[uint64][]files.Stored{files.VolumeRoot: {{Name: "log", File: 100, Kind: files.Regular}}}
}

func (unsyncable) Together() func()                               { return func() {} }
func (unsyncable) Touch(uint64, int64, int64)                     {}
func (unsyncable) Write(_ uint64, b []byte, _ int64) (int, error) { return len(b), nil }
func (unsyncable) Sync(context.Context) error                     { return files.ErrIO }

func TestDescriptorFollowsItsFlags(t *testing.T) {
	root := files.New(files.Config{Limit: 1 << 20, Disk: files.Disk{Volume: unsyncable{}, Path: "/data", Explain: t.Logf}}).Root()
	log, err := root.Open("data/log", files.How{})
	if err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[int]error{0: errDescriptor, writeOnly: nil, writeOnly | syncs: files.ErrIO} {
		if _, err := (&file{File: log, flags: flags, users: 1}).write(t.Context(), []byte("line"), 0); !errors.Is(err, want) {
			t.Errorf("with the flags %o, a write gives %v, want %v", flags, err, want)
		}
	}
	if _, err := (&file{File: log, flags: writeOnly, users: 1}).read(make([]byte, 1), 4); !errors.Is(err, errDescriptor) {
		t.Errorf("a read of a file that is open for writing gives %v", err)
	}
}

// slow is a volume with one file of four bytes. Another guest acts during its first read or write.
type slow struct {
	unsyncable

	meanwhile func()
	writes    []int64 // their positions
}

func (*slow) Names() map[uint64][]files.Stored {
	return map[uint64][]files.Stored{files.VolumeRoot: {{Name: "log", File: 100, Kind: files.Regular, Size: 4}}}
}

func (v *slow) wait() {
	do := v.meanwhile
	v.meanwhile = func() {}
	do()
}

func (v *slow) Read(uint64, []byte, int64) error {
	v.wait()
	return nil
}

func (v *slow) Write(_ uint64, b []byte, at int64) (int, error) {
	v.writes = append(v.writes, at)
	v.wait()
	return len(b), nil
}

func TestChildThatSharesADescriptorWritesAfterWhatItsParentWaitsFor(t *testing.T) {
	for name, parent := range map[string]func(*file) (int, error){
		"read":  func(f *file) (int, error) { return f.read(make([]byte, 100), -1) },
		"write": func(f *file) (int, error) { return f.write(t.Context(), []byte("four"), -1) },
	} {
		v := &slow{}
		log, err := files.New(files.Config{Limit: 1 << 20, Disk: files.Disk{Volume: v, Path: "/data", Explain: t.Logf}}).
			Root().Open("data/log", files.How{})
		if err != nil {
			t.Fatal(err)
		}
		f := &file{File: log, flags: readWrite, users: 2}
		var childErr error
		v.meanwhile = func() { _, childErr = f.write(t.Context(), []byte("ab"), -1) }
		_, err = parent(f)
		if err != nil || childErr != nil || v.writes[len(v.writes)-1] != 4 || f.position != 6 {
			t.Errorf("%s: the writes begin at %v, and the position is %d; errors: %v, %v", name, v.writes, f.position, err, childErr)
		}
	}
}
