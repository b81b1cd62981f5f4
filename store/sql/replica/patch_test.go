package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// differences returns what a replica sends to one that is behind.
func differences(t rapid.TB, from, to *disk) []byte {
	t.Helper()
	from.snapshots.ask = func(ctx context.Context, _ string, request *pb.CopyRequest) (*pb.CopyResponse, error) {
		raw, err := proto.Marshal(request)
		response := &pb.CopyResponse{}
		return response, errors.Join(err, proto.Unmarshal(new(Group).answer(ctx, &seat{State: to.fsm}, raw), response))
	}
	meta, r, err := from.snapshots.Open(idOf(from.snapshots.current()))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	err = r.(raftlink.Tailored).Tailor(context.Background(), "other", &meta.Size)
	stream, errRead := io.ReadAll(r)
	if err := errors.Join(err, errRead); err != nil || int64(len(stream)) != meta.Size {
		t.Fatalf("got %d of %d bytes: %v", len(stream), meta.Size, err)
	}
	return stream
}

func (d *disk) receive(at *raft.Log, stream []byte) error {
	sink := d.sink(at)
	_, err := sink.Write(stream)
	if err := errors.Join(err, sink.Close()); err != nil {
		return err
	}
	return d.Restore(nil)
}

func TestInterruptedPatchIsRepairedByTheLogOrByAnotherOne(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	rapid.Check(t, func(rt *rapid.T) {
		at := rapid.SliceOfN(rapid.IntRange(1, len(entries)), 4, 4).Draw(rt, "entries")
		slices.Sort(at)
		kept, behind, saved, sent := at[0], at[1], at[2], at[3]
		from, to := openDisk(t, t.TempDir()), openDisk(t, t.TempDir())
		to.apply(entries[:kept]...)
		to.checkpoint(entries[kept-1])
		to.apply(entries[kept:behind]...)
		from.apply(entries[:saved]...)
		from.checkpoint(entries[saved-1])
		from.apply(entries[saved:sent]...)
		interrupted, next := rapid.Bool().Draw(rt, "interrupted"), kept
		if interrupted {
			stream := differences(rt, from, to)
			if to.receive(entries[saved-1], stream[:len(stream)-rapid.IntRange(1, 9).Draw(rt, "cut")]) == nil {
				rt.Fatal("a part of a snapshot was accepted")
			}
			to = openDisk(t, to.dir)
		}
		if !interrupted || rapid.Bool().Draw(rt, "again") {
			if err := to.receive(entries[saved-1], differences(rt, from, to)); err != nil {
				rt.Fatal(err)
			}
			next = saved
		}
		for _, l := range entries[next:] {
			if to.apply(l); l.Index >= max(to.reach, entries[behind-1].Index) {
				to.wantGood()
			}
		}
		if !bytes.Equal(to.content(), want) {
			rt.Fatal("the copy differs")
		}
	})
}

func TestReplicaGetsOnlyTheBlocksThatDiffer(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	from, to := openDisk(t, t.TempDir()), openDisk(t, t.TempDir())
	for ; len(to.content()) < 280000; entries = entries[1:] {
		to.apply(entries[0])
		from.apply(entries[0])
	}
	from.apply(entries[0])
	from.checkpoint(entries[0])
	stream, name := differences(t, from, to), to.databases()[0].base
	if err := to.receive(entries[0], stream); err != nil || len(stream) > 40000 || to.databases()[0].base != name {
		t.Errorf("%d bytes went into %s instead of %s: %v", len(stream), to.databases()[0].base, name, err)
	}
	if err := to.receive(entries[0], stream); err == nil {
		t.Error("a patch for other files was accepted")
	}
	if to.wantGood(); !bytes.Equal(to.content(), from.content()) {
		t.Error("the copy differs")
	}
}
