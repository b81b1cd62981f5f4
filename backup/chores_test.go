package backup

import (
	"context"
	"errors"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCheckFindsThatTheNewestEntryIsGone(t *testing.T) {
	c := newWorld(t)
	c.commit(interval, interval)
	c.replace(c.streams(logDir)[0].names()[0], nil)
	c.must(c.round(tidyEvery))
	c.must(c.round(interval))
	c.isCurrent()
}

func TestModuleCountsAsUsedUntilAnEntryWithoutItIsStored(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	hasMarks := func(want int) {
		t.Helper()
		c.must(c.w.tidyModules(t.Context(), c.w.left)) // as at the end of a slow chore
		modules, err := listModules(t.Context(), c.w.to)
		if err != nil || len(modules.unused) != want {
			t.Fatalf("got %+v, %v; want %d unused", modules, err, want)
		}
	}
	working := c.w.claims
	c.w.claims = func(context.Context, func(*pb.BackupClaims)) (*pb.BackupClaims, error) {
		return nil, errors.New("no quorum")
	}
	c.module = "two"
	c.fails("no quorum")
	hasMarks(0)
	c.w.claims = working
	c.commit(interval)
	hasMarks(1)
}

func TestChecksumsAreDeletedWithTheirBase(t *testing.T) {
	c := newWorld(t)
	c.commit(interval, day, day, day)
	c.must(c.round(100 * day))
	left, err := c.w.openCatalog(t.Context())
	c.must(err)
	if len(left.bases) != keepBases || len(left.sums) != keepBases {
		t.Errorf("%d bases are left, with the checksums %q", len(left.bases), left.sums)
	}
}
