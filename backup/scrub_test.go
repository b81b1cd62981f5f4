package backup

import (
	"context"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

func TestDamagedBaseIsReplacedWithinADayByChangingLeaders(t *testing.T) {
	c := newArchive(t)
	c.days(2)
	c.flip(c.streams(baseDir)[0].names()[0])
	if _, _, err := c.read(time.Time{}); !IsBroken(err) {
		t.Fatalf("reading has ended with %v", err)
	}
	for term := range uint64(25) {
		c.w = c.leader(2 + term)
		c.must(c.round(tidyEvery))
	}
	c.hasCheckpoints(2, 2)
	c.isCurrent()
}

// badSector is a storage that can't read one object.
type badSector struct {
	store.Store

	name string
}

func (s badSector) Get(ctx context.Context, name string) ([]byte, error) {
	if name == s.name {
		return nil, syscall.EIO
	}
	return s.Store.Get(ctx, name)
}

func TestUnreadableBaseIsReplacedOnlyIfItStaysSo(t *testing.T) {
	for failures, bases := range map[int]int{mostUnread - 1: 1, 25: 2} {
		t.Run(strconv.Itoa(failures), func(t *testing.T) {
			c := newArchive(t)
			sound := c.w.to.Store
			c.w.to.Store = badSector{sound, c.streams(baseDir)[0].names()[0]}
			for range 24 + mostUnread + 2 {
				if c.must(c.round(tidyEvery)); c.w.unread == failures {
					c.w.to.Store = sound
				}
			}
			if c.must(c.w.failure); len(c.streams(baseDir)) != bases {
				t.Errorf("up to %d failures leave %d bases, want %d", failures, len(c.streams(baseDir)), bases)
			}
		})
	}
}

func TestDamagedRollupCausesABase(t *testing.T) {
	c := newArchive(t)
	c.days(2)
	c.flip(c.streams(rollupDir)[0].names()[0])
	c.days(3)
	if damage := c.isCurrent().Damage; damage != nil || len(c.streams(baseDir)) != 2 {
		t.Errorf("there are %d bases, and the damage is %v", len(c.streams(baseDir)), damage)
	}
}

func TestBaseFollowsMissingChecksums(t *testing.T) {
	c := newArchive(t)
	c.replace(sumsName(baseDir, c.streams(baseDir)[0].id), nil)
	c.days(2)
	c.hasCheckpoints(2, 1)
}

func TestIndexUsesMemoryAfterTheDiskHasFailed(t *testing.T) {
	x := index{dir: filepath.Join(t.TempDir(), "missing")}
	for _, fails := range []bool{true, false} {
		for n := range slotsInMemory {
			x.update(contentID{1, byte(n), byte(n >> 8)}, func(r *indexed) { r.size = 1 })
		}
		if err := x.failure(); (err != nil) != fails {
			t.Errorf("got %v, want a failure: %t", err, fails)
		}
		x.clear()
	}
}
