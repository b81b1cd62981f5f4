package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// newArchive returns a world with much more data than changes, and its first base.
func newArchive(t *testing.T) *world {
	t.Helper()
	c := newWorld(t)
	c.archive = 256 << 10
	c.commit(interval)
	return c
}

// days makes two commits a day. The second one gets a checkpoint.
func (c *world) days(n int) {
	c.Helper()
	for range n {
		c.commit(day/2, day/2)
	}
}

func (c *world) hasCheckpoints(bases, rollups int) {
	c.Helper()
	if b, r := len(c.streams(baseDir)), len(c.streams(rollupDir)); b != bases || r != rollups {
		c.Fatalf("the backup has %d bases and %d rollups, want %d and %d", b, r, bases, rollups)
	}
}

func TestDataThatChangesLittleGetsOneBaseAMonthAndKeepsEachDay(t *testing.T) {
	c := newArchive(t)
	c.days(15)
	c.w = c.leader(2)
	c.days(14)
	c.hasCheckpoints(1, 29)
	before := c.server.Requests.Load()
	if c.isCurrent(); c.server.Requests.Load()-before > 30+15 {
		t.Errorf("a restore has taken %d requests for 30 checkpoints", c.server.Requests.Load()-before)
	}
	c.days(16)
	c.hasCheckpoints(2, 44)
	for _, back := range []uint64{29, 16, 15, 8} {
		got, _, err := c.read(c.now().Add(-time.Duration(back) * day))
		var key uint64
		if _, _ = fmt.Sscan(got, &key); err != nil || key != c.commits-2*back {
			t.Errorf("%d days before commit %d, the backup has %q, %v", back, c.commits, got, err)
		}
	}
	if n := len(c.streams(logDir)); n != 2*16 {
		t.Errorf("%d increments are left, want those since the day before the newest base", n)
	}
	c.flip(c.streams(baseDir)[1].names()[0])
	c.isCurrent()
	c.flip(c.streams(baseDir)[1].names()[0])
	c.days(18)
	c.must(c.round(tidyEvery))
	c.hasCheckpoints(2, 32)
	c.isCurrent()
	var size int64
	for _, dir := range []string{baseDir, rollupDir, logDir, moduleDir} {
		for _, s := range c.streams(dir) {
			size += s.size()
		}
	}
	if size != c.w.left.size {
		t.Errorf("the writer has counted %d of %d bytes", c.w.left.size, size)
	}

	// A leader of version 0.4 sees no rollups. It writes a base, and deletes the one before the last.
	c.days(8)
	c.w.patched = true
	c.commit(day)
	seen, err := openCatalog(t.Context(), c.w.to)
	c.must(err)
	seen.bases = slices.DeleteFunc(seen.bases, func(e *entry) bool { return e.dir == rollupDir })
	_, err = c.w.prune(t.Context(), seen, inventory{}, c.now())
	c.must(err)
	c.w = c.leader(3)
	c.days(2) // that has lost daily states, so nothing is pruned for a day
	if c.lossesFound != 1 {
		t.Errorf("%d losses were announced", c.lossesFound)
	}
	c.hasCheckpoints(2, 13)
	c.isCurrent()
	_, _, err = c.read(c.now().Add(-keepAll))
	c.must(err)
}

func TestRollupsAndIncrementsMakeUpForEachOther(t *testing.T) {
	c := newArchive(t)
	c.days(4)
	log, rollups := c.streams(logDir), c.streams(rollupDir)
	c.flip(log[0].names()[0])
	if damage := c.isCurrent().Damage; damage != nil {
		t.Errorf("the restore has read an increment that a rollup replaces: %v", damage)
	}
	c.flip(rollups[1].names()[0])
	c.replace(rollups[2].names()[0], nil)
	if damage := c.isCurrent().Damage; len(damage) != 1 {
		t.Errorf("the damage is %v", damage)
	}
	c.flip(log[3].names()[0])
	c.isUnreadable(time.Time{}, "choose the time "+moment(entryOf(log[2]).began))
	c.days(1) // the check misses a rollup
	c.hasCheckpoints(2, 3)
	c.isCurrent()
}

func TestBaseFollowsLargeChangesAndHolesInTheHistory(t *testing.T) {
	c := newArchive(t)
	c.commit(day / 2)
	c.forgotten = c.commits
	c.commit(day / 2)
	c.hasCheckpoints(2, 0)
	c.isCurrent()
	c.ballast = c.archive / 3
	c.days(1)
	c.hasCheckpoints(3, 0)
}

func TestErasedDataLeavesAnIdleBackupAfterAMonth(t *testing.T) {
	c := newArchive(t)
	c.days(2)
	c.erased = c.now()
	for range 32 {
		c.must(c.round(day))
	}
	c.hasCheckpoints(2, 0)
	for _, dir := range []string{baseDir, logDir} {
		if oldest := entryOf(c.streams(dir)[0]); oldest.began <= c.erased.UnixNano() {
			t.Errorf("%s is left", oldest.path())
		}
	}
	defer c.unchanged()()
	c.must(c.round(100 * day))
}
