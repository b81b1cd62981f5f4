package backup

import (
	"path/filepath"
	"testing"
	"time"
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

func TestDamagedRollupCausesABase(t *testing.T) {
	c := newArchive(t)
	c.days(2)
	c.flip(c.streams(rollupDir)[0].names()[0])
	c.days(3)
	if damage := c.isCurrent().Damage; damage != nil || len(c.streams(baseDir)) != 2 {
		t.Errorf("there are %d bases, and the damage is %v", len(c.streams(baseDir)), damage)
	}
}

func TestBaseFollowsMissingChecksumsAndOlderNodes(t *testing.T) {
	c := newArchive(t)
	c.replace(sumsName(baseDir, c.streams(baseDir)[0].id), nil)
	c.days(2)
	c.hasCheckpoints(2, 1)
	c.w.mixed = true
	c.days(1)
	c.hasCheckpoints(3, 1)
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
