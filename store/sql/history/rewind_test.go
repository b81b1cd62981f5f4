package history

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func (r *replica) rewind(to uint64) *Rewind {
	r.t.Helper()
	s := Selection{To: at(to), Needed: []Key{db}, Covers: func(Key) bool { return true }, Keep: true}
	rewind, err := r.Rewind(r.t.Context(), s, r.applied)
	if err != nil {
		r.t.Fatal(err)
	}
	return rewind
}

func (r *replica) wantRewound(rewind *Rewind, to uint64) {
	r.t.Helper()
	now := r.state(r.applied())
	now.Changed = now.Index
	var got []byte
	err := rewind.Undo(r.t.Context(), now, r.t.TempDir(), func(i *Image) (err error) {
		got, err = io.ReadAll(i.File())
		return err
	})
	if err != nil || !bytes.Equal(got, r.versions[to]) {
		r.t.Errorf("the state after entry %d differs: %v", to, err)
	}
}

func TestRewindFollowsLaterCommitsWithoutTheOlderSegments(t *testing.T) {
	r := newReplica(t)
	r.commit(9)
	first := r.rewind(2)
	r.room = 0
	r.Tidy(time.Now())
	r.room = 1 << 30
	r.commit(4)
	second := r.rewind(2) // it can't advance while it is open
	r.wantRewound(second, 2)
	first.Close()
	second.Close()
	r.commit(4)
	r.wantRewound(r.rewind(2), 2)
}

func TestDamagedRewindOnlyCostsTime(t *testing.T) {
	r := newReplica(t)
	r.commit(9)
	rewind := r.rewind(2)
	rewind.space.lines[0].block[0]++
	r.wantRewound(rewind, 2)
}

func TestExtractsAreFewAndExpireAndAreErased(t *testing.T) {
	r := newReplica(t)
	r.commit(9)
	for to := range uint64(mostExtracts + 2) {
		r.rewind(to + 1).Close()
	}
	if r.Tidy(time.Now()); len(r.extracts) != mostExtracts {
		t.Errorf("it keeps %d extracts", len(r.extracts))
	}
	if r.Tidy(time.Now().Add(2 * extractKept)); len(r.extracts) > 0 {
		t.Error("they don't expire")
	}
	r.rewind(2).Close()
	err := r.Erase(t.Context(), []Erasure{{Until: time.Now(), Of: func(Key) bool { return true }}}, false)
	if err == nil {
		err = r.rewind(2).Undo(t.Context(), r.state(9), t.TempDir(), func(*Image) error { return nil })
	}
	if !errors.Is(err, ErrHole) {
		t.Errorf("restoring erased data returns %v", err)
	}
}

func TestRewindWithoutRoomGivesUpTheLargestDatabase(t *testing.T) {
	const blocks = 2 * extractBlocks
	large, block := Key{"sql", "large"}, make([]byte, pages.BlockSize)
	block[0] = 1
	for room, fits := range map[int64]bool{1 << 30: true, 1 << 20: false} {
		r := newReplica(t)
		r.room = room
		r.commit(4)
		c := &pb.DatabaseChange{Index: 5, Time: at(5).UnixNano(), ProviderId: large.Provider, Name: large.Name}
		c.Commit = &pb.ChangeCommit{SizeBefore: blocks * pages.BlockSize}
		for n := range uint32(blocks) {
			c.Delta = AppendDelta(c.GetDelta(), n, nil, block)
		}
		r.Append(c)
		r.versions = append(r.versions, r.versions[4])
		r.commit(4)
		rewind := r.rewind(2)
		read := r.BytesRead()
		if r.wantRewound(rewind, 2); rewind.Has(large) != fits || r.BytesRead() != read {
			t.Errorf("with room for %d bytes, it has the large one: %v, and read %d bytes", room, rewind.Has(large), r.BytesRead()-read)
		}
		rewind.Close()
		if r.Tidy(time.Now()); len(r.extracts) != 1 {
			t.Errorf("with room for %d bytes, the rewind isn't kept", room)
		}
		if r.forget(anyExtract); r.extracted != 0 {
			t.Errorf("%d bytes still count", r.extracted)
		}
		r.Close()
	}
}

func TestNeededRecordsAreReadOnce(t *testing.T) {
	r := newReplica(t)
	want := func(last uint64, indexes ...uint64) {
		t.Helper()
		var got []uint64
		err := r.EachNeeded(t.Context(), "shop", Range{1, last}, func(c *pb.DatabaseChange) (bool, error) {
			got = append(got, c.GetIndex())
			return c.GetIndex()%2 == 0, nil
		})
		if err != nil || !slices.Equal(got, indexes) {
			t.Errorf("got %v, %v; want %v", got, err, indexes)
		}
	}
	r.commit(9)
	want(5, 2, 3, 4, 5)
	want(8, 2, 4, 6, 7, 8)
	want(7, 2, 4, 6)
	r.extracts[0].space.lines[0].block[0]++
	want(5, 2, 3, 4, 5)
}

func TestPartlyDamagedExcerptLosesNoRecords(t *testing.T) {
	r := newReplica(t)
	r.commit(9)
	for call, last := range []uint64{5, 9, 9, 9} {
		if call == 2 {
			r.extracts[0].excerpt.chunks[1].checksum++
		}
		seen := map[uint64]bool{}
		err := r.EachNeeded(t.Context(), "shop", Range{1, last}, func(c *pb.DatabaseChange) (bool, error) {
			first := !seen[c.GetIndex()]
			seen[c.GetIndex()] = true
			return first, nil
		})
		if err != nil || uint64(len(seen)) != last-1 {
			t.Errorf("call %d got %v, %v", call, seen, err)
		}
	}
}

func TestPreviewsDisplaceNoRewindOfAnotherAppOrInUse(t *testing.T) {
	r := newReplica(t)
	r.commit(9)
	s := Selection{App: "blog", To: at(1), Covers: func(Key) bool { return true }, Keep: true}
	idle, err := r.Rewind(t.Context(), s, r.applied)
	if err != nil {
		t.Fatal(err)
	}
	idle.Close()
	open := r.rewind(2)
	defer open.Close()
	for to := range uint64(mostExtracts) {
		r.rewind(to + 3).Close()
	}
	if !slices.Contains(r.extracts, idle.extract) || !slices.Contains(r.extracts, open.extract) {
		t.Error("one was displaced")
	}
}

func TestOpenRewindDoesNotPassOverAnErasedCommit(t *testing.T) {
	r := newReplica(t)
	r.commit(6)
	rewind := r.rewind(2)
	defer rewind.Close()
	r.wantRewound(rewind, 2) // so Peek doesn't check its result
	r.commit(3)
	now := r.state(9)
	now.Changed = now.Index
	err := r.Erase(t.Context(), []Erasure{{Until: at(9), Of: func(Key) bool { return true }}}, false)
	if err == nil {
		err = rewind.Peek(t.Context(), now, t.TempDir(), func(*Image) error { return nil })
	}
	if !errors.Is(err, ErrHole) {
		t.Errorf("got %v", err)
	}
}
