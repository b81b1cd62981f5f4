package backup

import (
	"context"
	"errors"
	"testing"
	"time"
)

// mustLeave checks that a cluster gives up its directory, at the latest in its second attempt.
func (c *world) mustLeave(after time.Duration) {
	c.Helper()
	err := c.round(after)
	if !errors.Is(err, errTaken) {
		err = c.round(interval)
	}
	if !errors.Is(err, errTaken) {
		c.Errorf("the cluster stays in its directory: %v", err)
	}
}

func TestCopyOfABusyClusterLeavesItsBackupAlone(t *testing.T) {
	original := newWorld(t)
	original.commit(interval, day, day)
	copied := original.clone()
	original.commit(interval)
	same := original.unchanged()
	copied.commits += 100
	copied.mustLeave(100 * day) // when much is due to be deleted
	same()
	original.commit(interval)
	original.isCurrent()
}

// Nothing tells this copy from a new leader, so it is the original that must notice.
func TestIdleClusterLeavesTheBackupThatItsCopyHasContinued(t *testing.T) {
	for name, commits := range map[string]uint64{"at its next write": 1, "at its next check": 0} {
		t.Run(name, func(t *testing.T) {
			original := newWorld(t)
			original.commit(interval, day, day)
			copied := original.clone()
			copied.commits += 100
			copied.commit(interval)
			same := copied.unchanged()
			original.commits += commits
			original.mustLeave(100 * day)
			same()
			copied.isCurrent()
		})
	}
}

func TestKeyChoosesAmongTheBackupsAtOneURL(t *testing.T) {
	old := newWorld(t)
	old.commit(interval, interval)
	same := old.unchanged()
	empty := &world{T: t, server: old.server, clock: old.clock, module: "other"}
	empty.begin("backup-b", nil)
	empty.commit(100*day, day, day, day)
	same()
	old.isCurrent()
	empty.isCurrent()

	other := empty.key
	empty.begin("backup-c", old.key)
	empty.commit(interval)
	own := old.w.to.URL()
	old.isUnreadable(time.Time{}, own+` (cluster "shop", started`)
	old.server.Storage.Url = own
	old.isCurrent()
	old.key = other
	old.isUnreadable(time.Time{}, "the key doesn't fit")
}

func TestReplacedWriterNeitherDeletesNorConfirms(t *testing.T) {
	for want, replace := range map[string]func(*world){
		"deposed":                func(c *world) { c.w.cfg.Leads = func(context.Context) error { return errors.New("deposed") } },
		"another node has begun": func(c *world) { c.replace(tokenName, []byte("other")) },
	} {
		t.Run(want, func(t *testing.T) {
			c := newWorld(t)
			c.commit(interval, day, day, day)
			*c.clock = c.now().Add(100 * day)
			listed, _, err := c.w.check(t.Context(), c.w.head)
			c.must(err)
			replace(c)
			same := c.unchanged()
			_, err = c.w.prune(t.Context(), listed, inventory{}, c.now())
			c.wantError(err, want)
			c.fails(want)
			same()
		})
	}
}
