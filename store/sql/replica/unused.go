package replica

import (
	"container/list"
	"time"
)

// mostUnused is how many databases without users the leader keeps, with SQLite's connections to
// them. The others cost it no more than they cost any replica.
const mostUnused = 256

// unusedDatabase is an element of the group's list of databases without users.
type unusedDatabase struct {
	*database

	since time.Time
}

// useLocked adds a user to a database.
func (g *Group) useLocked(d *database) {
	d.users++
	g.unlistLocked(d)
}

// keepUnusedLocked keeps a database for its next user, for some time.
func (g *Group) keepUnusedLocked(d *database) {
	d.unused = g.unused.PushBack(unusedDatabase{d, time.Now()})
	if g.unused.Len() > mostUnused {
		g.dropUnusedLocked()
	}
}

// dropUnusedLocked drops the databases that are unused for too long, or too many.
func (g *Group) dropUnusedLocked() {
	var next *list.Element
	for at := g.unused.Front(); at != nil; at = next {
		d := at.Value.(unusedDatabase) //nolint:forcetypeassert // the list has nothing else
		if g.unused.Len() <= mostUnused && time.Since(d.since) < idleKept {
			return
		}
		if next = at.Next(); d.newest() == nil { // its successor wouldn't know the batches of a canceled call
			g.dropLocked(d.database)
		}
	}
}

// dropLocked ends a database of the group.
func (g *Group) dropLocked(d *database) {
	d.end()
	g.unlistLocked(d)
	delete(g.databases, d.key)
}

func (g *Group) unlistLocked(d *database) {
	if d.unused != nil {
		g.unused.Remove(d.unused)
		d.unused = nil
	}
}
