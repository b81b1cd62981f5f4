package raftgroup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// A former voter deletes its data when the copies of the voters are good.
func TestVerifyPassesOnlyAGoodCopy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lost         string // a directory takes the place of this file
		state        error
		found, fails bool
	}{
		"good":             {},
		"log":              {lost: "*/raft.db", found: true},
		"snapshot":         {lost: "*/snapshots/*", found: true},
		"place":            {lost: "group.json", found: true, fails: true},
		"damaged state":    {state: damage.Errorf("state", "it differs"), found: true},
		"unreadable state": {state: os.ErrPermission, fails: true},
	} {
		a, s := elect(t)
		must(t, s.copy.Snapshot(t.Context(), 10))
		a.kind.Verify = func(context.Context, *Seat[*indexState], damage.Pace) error { return c.state }
		if c.lost != "" {
			paths, err := filepath.Glob(filepath.Join(a.cfg.Dir, c.lost))
			must(t, errors.Join(err, os.RemoveAll(paths[0]), os.Mkdir(paths[0], 0o700)))
		}
		if found, err := a.Verify(t.Context(), damage.Now); (len(found) > 0) != c.found || (err != nil) != c.fails {
			t.Errorf("%s: got %v, %v", name, found, err)
		}
	}
}
