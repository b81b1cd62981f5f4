package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// tidyEvery is also the longest time between attempts to fill holes while a replica doesn't
	// answer.
	tidyEvery = 30 * time.Second
	// refillEvery is the time between attempts to fill holes that no replica could fill.
	refillEvery = calendar.Hour
	// fetchTimeout is how long a replica may take to send a segment.
	fetchTimeout = 30 * time.Second
)

// Keeper keeps the history of a replica whole, and within its limits.
type Keeper struct {
	Of    string          // for messages, such as "the databases"
	Log   func() *Log     // returns the current one
	Holed <-chan struct{} // has a value when there may be a new hole
	// Peers returns the other replicas, and an error if there may be more.
	Peers func() ([]string, error)
	// Fetch returns the result of another replica's [Log.Export].
	Fetch func(ctx context.Context, peer string, hole Range) ([]byte, error)
	// TidyEvery is the time between two checks of the history's age and size. Default 30 s.
	TidyEvery time.Duration
}

// Run deletes what is too old, and gets what is missing from the other replicas, until ctx ends.
func (k Keeper) Run(ctx context.Context) {
	tidy, refill := time.NewTicker(cmp.Or(k.TidyEvery, tidyEvery)), time.NewTimer(refillEvery)
	defer tidy.Stop()
	defer refill.Stop()
	var thinning sync.WaitGroup
	defer thinning.Wait()
	thinning.Go(func() { k.thin(ctx) })
	var tried []Range // the holes at the last attempt
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case now := <-tidy.C:
			l := k.Log()
			if l.Tidy(now); slices.Equal(l.Holes(now), tried) { // they differ when a full disk has room again
				continue
			}
		case <-k.Holed:
		case <-refill.C:
		}
		tried = k.Log().Holes(time.Now())
		if pause = (retry.Backoff{First: time.Second, Most: tidyEvery}).After(pause); k.Fill(ctx) == nil {
			pause = 0
		}
		refill.Reset(cmp.Or(pause, refillEvery))
	}
}

// thin makes room as soon as that is needed, also while a replica is slow to fill a hole.
func (k Keeper) thin(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-k.Log().overfull:
			k.Log().makeRoom(ctx)
		case <-time.After(time.Second): // the replica may have another log by now
		case <-ctx.Done():
		}
	}
}

// Fill gets what the history lacks, the newest changes first. It returns an error if a hole remains
// about which a replica has not answered.
func (k Keeper) Fill(ctx context.Context) error {
	l := k.Log()
	peers, silent := k.Peers()
	for progress := true; progress; {
		holes := l.Holes(time.Now())
		if len(holes) == 0 {
			return nil
		}
		progress = slices.ContainsFunc(holes, func(hole Range) bool {
			for _, peer := range slices.Clone(peers) {
				switch got, err := k.fetch(ctx, peer, l, hole); {
				case err != nil:
					silent, peers = err, slices.DeleteFunc(peers, func(other string) bool { return other == peer })
				case got:
					return true
				}
			}
			return false
		})
	}
	return silent
}

// fetch asks a replica for a segment in a hole, and reports whether the hole has changed.
func (k Keeper) fetch(ctx context.Context, peer string, l *Log, hole Range) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	segment, err := k.Fetch(ctx, peer, hole)
	if err != nil || len(segment) == 0 {
		return false, err
	}
	err = l.Import(segment)
	return !slices.Contains(l.Holes(time.Now()), hole), err
}

// Verify reads the history, and replaces damaged segments. It returns an error if it can't.
func (k Keeper) Verify(ctx context.Context, pace func(ctx context.Context, bytes int) error) error {
	l := k.Log()
	damaged, err := l.Verify(func(bytes int) error { return pace(ctx, bytes) })
	if len(damaged) == 0 {
		return err
	}
	silent := k.Fill(ctx)
	for _, hole := range l.gaps(time.Now()) {
		if slices.ContainsFunc(damaged, func(r Range) bool { _, both := r.overlap(hole); return both }) {
			return errors.Join(err, silent, fmt.Errorf("a part of the history of %s was damaged, and no other voter has sent it; "+
				"this node can restore them only to times from %s on", k.Of, moment(l.Reach().Since(Key{}))))
		}
	}
	return err
}
