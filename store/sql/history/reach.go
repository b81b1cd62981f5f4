package history

import (
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Reach says how far back the databases can be restored.
type Reach struct {
	since   int64
	after   uint64
	cutoffs cutoffs
	// The last commit of each database that is wholly or partly lost, and its last deletion.
	lost, deleted map[Key]*pb.DatabaseChange
}

// Reach returns the present reach. It ends at the newest hole.
func (l *Log) Reach() Reach {
	l.mu.Lock()
	defer l.mu.Unlock()
	tail := l.tailLocked()
	r := Reach{
		since: beginning(time.Now(), tail...), after: tail[0].GetAfter(), cutoffs: cutoffsOf(tail),
		lost: map[Key]*pb.DatabaseChange{}, deleted: map[Key]*pb.DatabaseChange{},
	}
	for _, s := range tail {
		for _, c := range s.GetNotable() {
			switch k, commit := keyOf(c), c.GetCommit(); {
			case commit.GetLost() || beganBy(commit, r.Begin(k.app())):
				r.lost[k] = c
			case commit.GetSize() == 0:
				r.deleted[k] = c
			}
		}
	}
	return r
}

// beginning returns when some adjacent segments begin. If a fast clock has put that into the
// future, the oldest change with a better time counts.
func beginning(now time.Time, all ...*pb.HistorySegment) int64 {
	since := all[0].GetSince()
	if since <= now.Add(mostOvertaken).UnixNano() {
		return since
	}
	since = now.UnixNano()
	for _, s := range all {
		if s.GetOldest() != 0 {
			since = min(since, s.GetOldest())
		}
	}
	return since - int64(mostOvertaken)
}

// tailLocked describes the segments after the newest hole, and then the draft.
func (l *Log) tailLocked() []*pb.HistorySegment {
	tail := []*pb.HistorySegment{l.draft.about}
	for _, s := range slices.Backward(l.segments) {
		if s.GetLast() != tail[len(tail)-1].GetAfter() {
			break
		}
		tail = append(tail, s.HistorySegment)
	}
	slices.Reverse(tail)
	return tail
}

// Since returns the earliest time to which a database can be restored.
func (r Reach) Since(k Key) time.Time {
	return time.Unix(0, max(r.since, r.lost[k].GetTime(), r.cutoffs[k.app()].GetTime()))
}

// Start returns when the log begins, and reports whether it has the first change ever.
func (r Reach) Start() (since time.Time, whole bool) { return time.Unix(0, r.since), r.after == 0 }

// Shortened returns the apps whose history begins later than the log, with that time. A database
// counts for the app after which it is named, and for its owner.
func (r Reach) Shortened(owners map[Key]string) map[string]time.Time {
	all := map[string]time.Time{}
	shorten := func(app string, to int64) {
		if at := time.Unix(0, to); to != 0 && app != "" && at.After(all[app]) {
			all[app] = at
		}
	}
	for app, c := range r.cutoffs {
		shorten(app, c.GetTime())
	}
	for k, c := range r.lost {
		shorten(k.app(), c.GetTime())
	}
	for k, owner := range owners {
		shorten(owner, max(r.lost[k].GetTime(), r.cutoffs[k.app()].GetTime()))
	}
	return all
}

// Begin returns the entry after which the log has all changes of an app.
func (r Reach) Begin(app string) uint64 { return max(r.after, r.cutoffs[app].GetIndex()) }

// ThinnedAfter reports whether changes of an app after a time were removed to make room.
func (r Reach) ThinnedAfter(app string, t time.Time) bool {
	return r.cutoffs[app] != nil && time.Unix(0, r.cutoffs[app].GetTime()).After(t)
}

// LostAfter returns the databases with a commit after an entry whose delta was not recorded.
func (r Reach) LostAfter(index uint64) (all []Key) {
	for k, c := range r.lost {
		if c.GetIndex() > index {
			all = append(all, k)
		}
	}
	return all
}

// FormerOwners returns the owners of the databases that were deleted, also for good.
func (r Reach) FormerOwners() map[Key]string {
	all := map[Key]string{}
	for _, changes := range []map[Key]*pb.DatabaseChange{r.lost, r.deleted} {
		for k, c := range changes {
			if c.GetCommit().GetSize() == 0 {
				all[k] = c.GetCommit().GetOwner()
			}
		}
	}
	return all
}

// Deletion describes a database when it was deleted.
type Deletion struct {
	At    time.Time
	Size  int64
	Owner string
}

// Deletions returns the last deletion of each database, if it can be undone. The database may exist
// again.
func (r Reach) Deletions() map[Key]Deletion {
	all := make(map[Key]Deletion, len(r.deleted))
	for k, c := range r.deleted {
		if at := time.Unix(0, c.GetTime()); at.After(r.Since(k)) && c.GetCommit().GetSizeBefore() > 0 {
			all[k] = Deletion{at, c.GetCommit().GetSizeBefore(), c.GetCommit().GetOwner()}
		}
	}
	return all
}
