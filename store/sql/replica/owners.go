package replica

import (
	"maps"
	"sync"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
)

// account identifies a quota of databases.
type account struct{ provider, owner string }

// census counts the databases that exist. The owners are part of the replicated state.
type census struct {
	all int
	of  map[account]int
}

// update counts a database that has begun to exist, or uncounts one that has ceased to.
func (c *census) update(s *stored, creator string) {
	exists := s.file.State().Size > 0
	switch {
	case exists == s.counted:
	case exists:
		s.counted, s.owner = true, creator
		c.add(account{s.provider, s.owner}, 1)
	default:
		c.add(account{s.provider, s.owner}, -1)
		s.counted, s.owner = false, ""
	}
}

func (c *census) add(a account, count int) {
	if c.of == nil {
		c.of = map[account]int{}
	}
	c.all += count
	if c.of[a] += count; c.of[a] == 0 {
		delete(c.of, a)
	}
}

// creations holds the databases that the leader has allowed to be created. They count against the
// limits while their transactions last, so that concurrent ones can't exceed the limits.
type creations struct {
	mu     sync.Mutex // guards owners; comes before database.mu and fsm.mu
	owners map[*database]string
}

// mayCreate returns an error if the database doesn't exist, and the cluster or the owner has too
// many. The caller must have the turn.
func (d *database) mayCreate(l Limits) error {
	if d.tip().size > 0 {
		return nil
	}
	if l.Owner == capability.Operator {
		l.Owner, l.MaxDatabases = "", 0
	}
	c := &d.seat.State.creations
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.owners, func(other *database, _ string) bool { return other == d || !other.writing() })
	switch all, owned := d.seat.State.count(account{d.provider, l.Owner}, c.owners); {
	case l.MaxDatabases > 0 && owned >= l.MaxDatabases:
		return capability.Errorf(capability.Exhausted,
			"database %s can't be created: %s has reached its quota of databases, which is %s; "+
				"delete some with wasmatrix sql --delete, or run wasmatrix provider update %s --set %s=NUMBER",
			d.name, l.Owner, humanize.Comma(int64(l.MaxDatabases)), d.provider, capability.ConfigMaxDatabases)
	case all >= d.group.mostDatabases:
		return capability.Errorf(capability.Exhausted,
			"database %s can't be created: the cluster has %s databases, which is the limit; delete some with wasmatrix sql --delete",
			d.name, humanize.Comma(int64(d.group.mostDatabases)))
	}
	if c.owners == nil {
		c.owners = map[*database]string{}
	}
	c.owners[d] = l.Owner
	d.mu.Lock()
	defer d.mu.Unlock()
	d.creator = l.Owner
	return nil
}

// writing reports whether a transaction has the turn, or isn't applied yet. A commit adds its batch
// before it ends the turn.
func (d *database) writing() bool { return d.valid() && (len(d.turn) > 0 || d.newest() != nil) }

// count returns how many databases the cluster and an account have, with those that are being
// created.
func (f *fsm) count(a account, creating map[*database]string) (all, owned int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all, owned = f.owned.all, f.owned.of[a]
	for d, owner := range creating {
		if d.stored.counted {
			continue
		}
		if all++; a == (account{d.provider, owner}) {
			owned++
		}
	}
	return all, owned
}
