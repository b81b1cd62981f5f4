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
