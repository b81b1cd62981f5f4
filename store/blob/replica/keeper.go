package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

const (
	// The keeper rests between two passes: ten times as long as the last one took, within these
	// limits. It skips passes while nothing changes, but not for longer than mostRest.
	leastRest = 5 * time.Second
	mostRest  = 10 * time.Minute
	// firstRest is the rest while a voter hasn't had a pass, because it is not ready until then.
	firstRest = 200 * time.Millisecond
	// firstPatience is how long after its start a voter is not ready while a fetch has failed. At
	// first, it may not know the addresses of the others.
	firstPatience = 20 * time.Second
	// unusedKept is how long a content stays after its last name.
	unusedKept = 30 * time.Second
	// claimKept is how long an upload may take from its claim to its commit.
	claimKept = 5 * time.Minute
	// fetchesAtOnce is how many contents a node fetches in parallel.
	fetchesAtOnce = 4
)

// keeper makes this node's contents match the names.
type keeper struct {
	*Engine

	started  time.Time
	turn     turn        // held during a pass
	missed   atomic.Bool // a copy was placed, or found missing or damaged, since the last pass began
	fetching singleflight.Group
	// Guarded by turn: the files that no name needs, sorted, and up to where the contents of the
	// history have been fetched.
	unused    []unusedFile
	fetchedTo keys.Cursor

	mu      sync.Mutex              // guards the fields below
	last    *report                 // nil before the first pass as a holder
	damaged map[content.Hash]*fault // this node's copies
	lost    map[content.Hash]bool   // for which an event was recorded
}

type unusedFile struct {
	mark

	since time.Duration // after the start
}

func newKeeper(e *Engine) *keeper {
	return &keeper{
		Engine: e, started: time.Now(), turn: make(turn, 1),
		damaged: map[content.Hash]*fault{}, lost: map[content.Hash]bool{},
	}
}

// report is the result of a pass.
type report struct {
	stamp uint64 // of the names
	began time.Time
	took  time.Duration // without the wait for the names
	// How many contents that names need this node has, and their size.
	files, bytes int64
	spared       int64 // the size of those that only the history names
	notInS3      int64 // the room of those files that S3 lacks
	inS3         int64 // the room that those in S3 would take
	borrows      bool  // this node relies on a former folder
	caching      bool  // the contents are in S3
	returning    bool  // the contents return from S3
	// formerLeft is true if contents of the history remain to be fetched, and formerErr may say why.
	formerLeft bool
	formerErr  error
	// unfound has those for which there is room, but which passes don't fetch any more, newest first.
	unfound []mark
	// crowdedOut is when the last content was dropped whose room later ones have taken, or zero.
	crowdedOut time.Time
	// gone has, by app, when the last content was dropped that this node can't bring back.
	gone map[string]time.Time
	// history describes the deleted contents in S3. It is nil until a pass has read the history.
	history *pb.BlobBucketUse
	// unsettled is true if there are claims or unused contents, so that another pass has work.
	unsettled bool

	mu              sync.Mutex // guards the fields below during the pass
	fetched         int64
	unfetched, lost trouble
}

// trouble counts blobs, and describes the first one.
type trouble struct {
	count int
	first string
}

func (t *trouble) add(text string) {
	if t.count++; t.count == 1 {
		t.first = text
	}
}

func (k *keeper) run(ctx context.Context) {
	e := k.Engine
	for rest := time.Duration(0); retry.Pause(ctx, rest); {
		rest = e.scaled(leastRest)
		switch last := k.report(); {
		case !e.holds():
			k.setReport(nil)
			rest = min(rest, time.Second)
		case last == nil || k.due(last):
			r, err := k.pass(ctx)
			switch {
			case err != nil && last == nil:
				rest = firstRest
			case err == nil && r.fetched == 0:
				rest = min(max(rest, 10*r.took), mostRest)
			}
			if err != nil && ctx.Err() == nil {
				e.cfg.Log.DebugContext(ctx, "can't compare the contents of blobs with their names; retrying", "err", err)
			}
		}
	}
}

func (k *keeper) due(last *report) bool {
	return last.stamp != k.cfg.Keys.BlobStamp() || last.unsettled || last.unfetched.count+last.lost.count > 0 || k.missed.Load() ||
		last.history.GetHistoryLimitBytes() != k.cfg.HistoryLimit() ||
		last.spared > k.cfg.Spare(last.spared) || ((last.stamp != 0 || last.spared > 0) && time.Since(last.began) > k.scaled(mostRest))
}

func (k *keeper) report() *report {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last
}

func (k *keeper) setReport(r *report) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = r
}

// pass deletes unused contents, and fetches missing and damaged ones.
func (k *keeper) pass(ctx context.Context) (*report, error) {
	if err := k.turn.take(ctx); err != nil {
		return nil, err
	}
	defer k.turn.give()
	r := &report{stamp: k.cfg.Keys.BlobStamp(), began: time.Now()}
	sweep := k.contents.BeginSweep()
	defer sweep.End()
	view, err := k.cfg.Keys.View(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the names of blobs: %w", err)
	}
	defer view.Close()
	k.missed.Store(false)
	working := time.Now()
	stored, err := k.list(ctx, view, r)
	if err != nil {
		return nil, err
	}
	r.borrows = slices.ContainsFunc(stored, func(m mark) bool { return m.is(borrowed) && !m.is(onDisk) })
	lacks, err := k.sweep(ctx, view, sweep, stored, r)
	if sweep.End(); err == nil && lacks {
		err = k.fetchAll(ctx, view, stored, r)
	}
	if err != nil {
		return nil, err
	}
	if r.took = time.Since(working); r.formerLeft && k.report() != nil {
		r.unsettled, r.formerErr = true, k.fetchFormer(ctx, view, r)
	}
	k.setReport(r)
	return r, nil
}

// list returns the contents that this node needn't fetch.
func (k *keeper) list(ctx context.Context, view *keys.View, r *report) (stored census, _ error) {
	c, err := readCatalog(view.Find)
	switch r.returning = c.GetState() == stateReturning; {
	case err != nil:
	case r.returning: // an eviction may still rely on an earlier view
		if err = k.cache.turn.take(ctx); err == nil {
			k.cache.turn.give()
		}
	case c.GetState() == stateS3:
		r.caching = true
		own := c.GetFounding() == k.founding()
		err = eachEntry(ctx, view, func(en entry) error {
			if own && c.secures(en) {
				stored.add(en.hash, inS3)
			} else if c.holds(en) {
				stored.add(en.hash, inS3|borrowed)
			}
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	if err = stored.addFiles(k.contents); err != nil {
		k.cfg.Log.WarnContext(ctx, "can't list the contents of blobs; check this node's disk", "err", err)
	}
	return stored, err
}

// named is the name of a blob.
type named struct {
	*pb.BlobName

	provider, bucket, key string
}

func (n named) String() string { return fmt.Sprintf("blob %q in bucket %s", n.key, n.bucket) }

func (n named) hash() content.Hash { return content.Hash(n.GetCurrent().GetSha256()) }

// eachName calls each for all names. It stops at one that it can't read: what that one needs is
// unknown.
func eachName(ctx context.Context, view *keys.View, each func(named) error) error {
	return view.BlobNames(func(k keys.Key) error {
		name, err := decode(k.Value)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		return each(named{name, strings.TrimPrefix(k.Provider, capability.BlobNames), k.Bucket, k.Name})
	})
}

// sweep deletes unused contents and old claims. It reports whether this node lacks a good copy of a
// blob.
func (k *keeper) sweep(
	ctx context.Context, view *keys.View, sweep *content.Sweep, stored census, r *report,
) (lacks bool, _ error) {
	err := eachName(ctx, view, func(name named) error {
		for _, v := range versions(name.BlobName) {
			hash := content.Hash(v.GetSha256())
			has := stored.set(markOf(hash), used)
			if has.is(onDisk) && !has.is(used) {
				r.files, r.bytes = r.files+1, r.bytes+v.GetSizeBytes()
			}
			if has == onDisk {
				r.notInS3 += v.GetSizeBytes() + overhead
			}
			if has.is(inS3) && !has.is(used) {
				r.inS3 += blocks(content.FileSize(v.GetSizeBytes()))
			}
			if v == name.GetCurrent() {
				lacks = lacks || has == 0 || k.faultOf(hash) != nil
			} else {
				r.unsettled = true
				k.expire(ctx, name, v)
			}
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	k.mu.Lock()
	maps.DeleteFunc(k.damaged, func(hash content.Hash, _ *fault) bool { return stored.of(hash)&(onDisk|used) == onDisk })
	maps.DeleteFunc(k.lost, func(hash content.Hash, _ bool) bool { return stored.of(hash)&(onDisk|used) == onDisk })
	k.mu.Unlock()
	if k.report() == nil { // the node isn't ready yet, and reading the history takes time
		r.unsettled, r.formerLeft = true, true
		return lacks, nil
	}
	if err := k.spare(ctx, view, stored, r); err != nil {
		return false, err
	}
	if err := k.deleteUnused(sweep, stored, r); err != nil {
		k.cfg.Log.WarnContext(ctx, "can't delete an unused content of a blob; check this node's disk", "err", err)
	}
	return lacks, nil
}

// deleteUnused deletes the files that all passes have found unused for some time, except for the
// spared ones.
func (k *keeper) deleteUnused(sweep *content.Sweep, stored census, r *report) (failed error) {
	before, earlier, due := r.began.Add(-k.scaled(unusedKept)), k.unused, false
	k.unused = nil
	for n, m := range stored {
		if !m.is(onDisk) || m.is(used) {
			continue
		}
		f := unusedFile{m, time.Since(k.started)}
		if at, ok := slices.BinarySearchFunc(earlier, m, unusedFile.compare); ok {
			f.since = earlier[at].since
		}
		k.unused, r.unsettled = append(k.unused, f), r.unsettled || !m.is(spared)
		if !m.is(spared) && f.since < before.Sub(k.started) {
			stored[n], due = m|handled, true
		}
	}
	if !due {
		return nil
	}
	err := k.contents.Each(func(hash content.Hash) error {
		if !stored.of(hash).is(handled) {
			return nil
		}
		if f, err := os.Stat(k.contents.Path(hash)); err == nil && f.ModTime().After(before) && f.ModTime().Before(r.began) {
			return nil // it has had a name between two passes
		}
		gone, err := sweep.Delete(hash)
		if failed = cmp.Or(failed, err); gone {
			k.metrics.deleted.Inc()
		}
		return nil
	})
	k.cache.stamp.Store(0)
	return cmp.Or(err, failed)
}

// expire removes an old claim, if this node leads.
func (k *keeper) expire(ctx context.Context, name named, claim *pb.BlobVersion) {
	if !k.leads() || time.Since(claim.GetModifiedAt().AsTime()).Abs() < k.scaled(claimKept) {
		return
	}
	_, err := k.storeOf(name).ask(ctx, name.bucket, name.key, &request{Operation: opAbort, Version: claim})
	if err != nil {
		k.cfg.Log.DebugContext(ctx, "can't remove the claim of an abandoned upload; retrying", "err", err)
	}
}

func (k *keeper) storeOf(name named) *Store {
	return k.Store(name.provider, Unlimited, capability.DefaultTimeout)
}

// fetchAll mends all contents that are damaged or not stored.
func (k *keeper) fetchAll(ctx context.Context, view *keys.View, stored census, r *report) error {
	var fetches errgroup.Group
	fetches.SetLimit(fetchesAtOnce)
	err := eachName(ctx, view, func(name named) error {
		if name.GetCurrent() == nil {
			return nil
		}
		if stored.of(name.hash()) != 0 && k.faultOf(name.hash()) == nil {
			return nil
		}
		fetches.Go(func() error {
			err := k.mend(ctx, name)
			r.mu.Lock()
			defer r.mu.Unlock()
			switch {
			case err == nil:
				r.fetched, r.unsettled = r.fetched+1, true // the next pass counts the file
			case errors.Is(err, errNoCopy):
				r.lost.add(name.String())
			default:
				r.unfetched.add(fmt.Sprintf("%s: %s", name, err))
			}
			return nil
		})
		return nil
	})
	return errors.Join(err, fetches.Wait(), ctx.Err())
}
