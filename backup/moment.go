package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An app stores a blob, and then the row that names it. So a restore must stop all kinds of data at
// the same time. A moment is complete if the backup has all writes before it, with their contents.

// gap is a time in which no moment is complete. It includes neither of its ends.
type gap struct {
	from, to int64
	why      string
}

const lacksKeys = "its keys and its databases are from different moments"

// unstored is the name of a blob whose content the backup lacks.
type unstored struct {
	key   *pb.BackupKey
	since int64
}

func (u unstored) until(t int64) gap {
	return gap{u.since - 1, t, fmt.Sprintf("it lacks the content of blob %q in bucket %s", u.key.GetName(), u.key.GetBucket())}
}

// findMoment is like find, and returns the time at which a replay should stop. With trim, that is
// before the writes that came while the last entry was being read, because it has only some.
func (c *catalog) findMoment(ctx context.Context, at int64, trim bool) (_ chain, until int64, _ error) {
	found, err := c.find(ctx, at)
	if err != nil || !trim {
		return found, at, err
	}
	switch until = found.head().began; {
	case at <= until, max(found.checkpoint().newest, found.head().newest) <= until:
		return found, at, nil
	case found.checkpoint().newest <= until:
		return found, until, nil
	}
	earlier, err := c.find(ctx, until) // the images of a base can't go back
	if _, none := errors.AsType[incomplete](err); none || err == nil && earlier.head().began < until {
		return found, at, nil
	}
	return earlier, until, err
}

// putKey replays the write of a key.
func (r *reader) putKey(ctx context.Context, k *pb.BackupKey, written int64) error {
	if !r.wantsBlob(k) {
		return r.keys.put(k)
	}
	c, err := contentOf(keyOf(k))
	if c != nil && !r.listed {
		err = r.listContents(ctx)
	}
	if err != nil {
		return err
	}
	at := string(sortKey(k))
	if u, was := r.unstored[at]; was {
		r.gaps = append(r.gaps, u.until(written))
		delete(r.unstored, at)
	}
	if c != nil && r.contents.get(c.id).stored == 0 {
		r.unstored[at] = unstored{k, written}
		return r.contents.failure()
	}
	return r.keys.put(k)
}

// putUntimed replays a record about keys that has no time of its own.
func (r *reader) putUntimed(ctx context.Context, record *pb.BackupRecord, began int64) error {
	if record.GetKey() == nil {
		r.endUnstored(began)
		clear(r.unstored)
		r.cleared = began
		return r.keys.setAside()
	}
	lacked := len(r.unstored)
	if err := r.putKey(ctx, record.GetKey(), began); err != nil || len(r.unstored) <= lacked || r.cleared != began {
		return err
	}
	return r.keys.takeBack(record.GetKey())
}

func (r *reader) endUnstored(at int64) {
	for _, u := range r.unstored {
		r.gaps = append(r.gaps, u.until(at))
	}
}

// wantsBlob reports whether a key is the name of a blob that the query asks for.
func (r *reader) wantsBlob(k *pb.BackupKey) bool {
	providerID, isName := strings.CutPrefix(k.GetProviderId(), capability.BlobNames)
	return isName && (r.query.Blobs == nil || r.query.Blobs(providerID, k.GetBucket()))
}

// judge finds out whether the replayed moment is complete, and which was the last one. The backup
// has nothing before earliest.
func (r *reader) judge(replayed chain, until, earliest int64) {
	head := replayed.head()
	last := max(head.newest, replayed.checkpoint().newest)
	if head.untimed {
		last = r.databases.Newest().UnixNano()
	}
	if r.endUnstored(newest); last > head.whole() && head.keys != 0 && r.query.Database == nil {
		r.gaps = append(r.gaps, gap{head.whole(), newest, lacksKeys})
	}
	slices.SortFunc(r.gaps, func(a, b gap) int { return cmp.Compare(b.to, a.to) })
	at := min(until, max(head.began, last))
	r.Lacks, r.Complete = "", time.Time{}
	for _, g := range r.gaps {
		if g.from < at && at < g.to {
			at, r.Lacks = g.from, g.why
		}
	}
	if r.Lacks != "" && at >= earliest {
		r.Complete = time.Unix(0, at)
	}
}
