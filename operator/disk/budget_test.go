package disk

import (
	"path/filepath"
	"strings"
	"testing"
)

const gib = 1 << 30

func diskWith(free *int64) *Budget {
	b := New("data", func() int64 { return 0 })
	b.space = func(string) (_, size uint64) { return uint64(*free), 100 * gib }
	return b
}

func TestEachKindOfDataStopsAtItsOwnLine(t *testing.T) {
	for free, want := range map[int64]string{
		50 * gib: "rows blobs modules", 3 * gib: "rows blobs modules warning", 3 * gib / 2: "rows modules warning",
		3 * gib / 4: "modules warning", gib / 4: "warning",
	} {
		b, got := diskWith(&free), []string{}
		for n, is := range []bool{b.NearlyFull() == "", b.ForBlobs(1) == nil, b.ForRecovery(1) == nil, b.Filling()} {
			if is {
				got = append(got, []string{"rows", "blobs", "modules", "warning"}[n])
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("with %d bytes free: %v, want %s", free, got, want)
		}
	}
}

func TestNoHistoryTakesTheShareOfAnother(t *testing.T) {
	b := diskWith(new(int64(2 * gib)))
	if rows, keys := b.Spare(Rows)(9*gib), b.Spare(Keys)(0); rows != 9*gib || keys != 9*gib/4 {
		t.Errorf("rows may have %d bytes, and keys %d", rows, keys)
	}
}

// The history filled the disk up to the line of the blobs, which were then refused.
func TestHistoryReturnsItsRoomToABlob(t *testing.T) {
	free, used := int64(2*gib), int64(9*gib)
	b := diskWith(&free)
	b.Spare(Rows)(used)
	b.space = func(string) (_, size uint64) {
		select {
		case <-b.Short():
			room := b.Spare(Rows)(used)
			free, used = free+used-room, room
			b.Spare(Rows)(used)
		default:
		}
		return uint64(free), 100 * gib
	}
	if err := b.ForBlobs(5 * gib); err != nil || used != 4*gib {
		t.Errorf("got %v, and the history has %d bytes", err, used)
	}
	if b.ForBlobs(10*gib) == nil || used != 4*gib {
		t.Errorf("a blob that can't fit has left the history %d bytes", used)
	}
}

func TestDiskOfUnknownSizeIsNotFull(t *testing.T) {
	b := New(filepath.Join(t.TempDir(), "absent"), func() int64 { return 0 })
	if b.NearlyFull() != "" || b.ForBlobs(gib) != nil || b.Spare(Rows)(0) != gib || b.Report() != nil {
		t.Errorf("it is described as %v", b.Report())
	}
}

func TestDeletingMayUseHalfOfTheReserve(t *testing.T) {
	free := int64(gib)
	b := diskWith(&free)
	if r := b.Report(); !Lends(r, gib/2) || Lends(r, gib/2+1) {
		t.Errorf("%v doesn't lend half of its reserve", r)
	}
	if b.Spare(Rows)(gib); !Lends(b.Report(), 3*gib/2) {
		t.Error("the history keeps its room")
	}
	if free = gib / 4; Lends(b.Report(), 0) {
		t.Error("the disk lends room that the history hasn't returned yet")
	}
}

func TestUnsavedChangesLeaveRoomForDeleting(t *testing.T) {
	for free, want := range map[int64]int64{50 * gib: gib / 4, gib: gib / 4, 7 * gib / 8: gib / 8, gib / 2: 0} {
		if got := diskWith(&free).ForUnsaved(0); got != want {
			t.Errorf("with %d bytes free, they may have %d, want %d", free, got, want)
		}
	}
}
