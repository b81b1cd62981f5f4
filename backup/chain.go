package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// newest is the time that asks for all entries.
const newest = math.MaxInt64

// chain is a base, followed by the rollups and increments that continue it.
type chain []*entry

func (c chain) head() *entry { return c[len(c)-1] }

// checkpoint returns the last entry that is no increment.
func (c chain) checkpoint() *entry {
	for c.head().dir == logDir {
		c = c[:len(c)-1]
	}
	return c.head()
}

// incomplete is the error for a backup that lacks the entries that are asked for.
type incomplete struct{ error }

// IsBroken reports whether [Read] has failed because an entry is damaged or missing.
func IsBroken(err error) bool {
	lack, ok := errors.AsType[incomplete](err)
	return ok && isDamage(lack.error)
}

// catalog is what has been listed of a backup.
type catalog struct {
	in         store.Store
	bases      []*entry // with the rollups; sorted
	log        []*entry // sorted; only those after some base
	unfinished []*stream
	sums       []string         // the objects in sumDir; only writers list them
	spoiled    map[string]error // by path, the entries in which a reader has found damage
}

func openCatalog(ctx context.Context, in store.Store) (*catalog, error) {
	c := &catalog{in: in, spoiled: map[string]error{}}
	for _, dir := range []string{baseDir, rollupDir} {
		for s, err := range streams(ctx, in, dir, "") {
			if err != nil {
				return nil, err
			}
			c.add(&c.bases, s)
		}
	}
	slices.SortFunc(c.bases, (*entry).compare)
	return c, nil
}

func (c *catalog) add(to *[]*entry, s *stream) {
	if e := entryOf(s); e != nil {
		*to, e.sound = append(*to, e), e.sound && c.spoiled[e.path()] == nil
	} else if _, _, ours := splitID(s.id); ours {
		c.unfinished = append(c.unfinished, s)
	}
}

// spoil makes find avoid an entry.
func (c *catalog) spoil(e *entry, why error) { e.sound, c.spoiled[e.path()] = false, why }

// listLog lists the increments from a number on, up to the first ones that have all commits of a
// time.
func (c *catalog) listLog(ctx context.Context, from uint64, at int64) error {
	c.log = nil
	for s, err := range streams(ctx, c.in, logDir, fmt.Sprintf(numberFormat, from)) {
		if err != nil {
			return err
		}
		c.add(&c.log, s)
		if n := len(c.log); n > 1 && c.log[n-2].whole() > at && c.log[n-2].number < c.log[n-1].number {
			c.log = c.log[:n-1]
			break
		}
	}
	slices.SortFunc(c.log, (*entry).compare)
	return nil
}

// last returns the greatest entry that was listed, or nil.
func (c *catalog) last() *entry {
	if all := slices.Concat(c.bases, c.log); len(all) > 0 {
		return slices.MaxFunc(all, (*entry).compare)
	}
	return nil
}

// find returns the chain for a time. If it can, it ends with increments that began after that
// time, because they have the last commits before it.
func (c *catalog) find(ctx context.Context, at int64) (chain, error) {
	bases := slices.DeleteFunc(slices.Clone(c.bases), func(b *entry) bool { return b.ended > at })
	if len(bases) == 0 && len(c.bases) > 0 {
		return nil, incomplete{fmt.Errorf("it reaches back only to %s", moment(c.bases[0].ended))}
	}
	if len(bases) == 0 {
		return nil, cmp.Or[error](c.listLog(ctx, 0, at), // so that a writer knows the last number
			incomplete{errors.New("it has no complete base; `wasmatrix backup status` tells whether one is being written")})
	}
	head := bases[len(bases)-1]
	if err := c.listLog(ctx, head.number, at); err != nil {
		return nil, err
	}
	for _, e := range c.log {
		if e.began <= at && e.compare(head) > 0 {
			head = e
		}
	}
	if n := len(c.log); n > 0 && c.log[n-1].began > at {
		found, err := c.trace(ctx, c.log[n-1], bases)
		if _, broken := errors.AsType[incomplete](err); !broken {
			return found, err
		}
	}
	return c.trace(ctx, head, bases)
}

// trace follows the parents of an entry to a base. The log was listed from the last checkpoint on.
func (c *catalog) trace(ctx context.Context, e *entry, bases []*entry) (found chain, _ error) {
	byID, listed := map[string]*entry{}, bases[len(bases)-1].number
	usable := func(id string) bool { return byID[id] != nil && byID[id].sound }
	learn := func(all []*entry) {
		for _, one := range all {
			if byID[one.id] == nil || one.sound && !usable(one.id) {
				byID[one.id] = one
			}
		}
	}
	learn(slices.Concat(bases, c.log))
	for id, number := e.id, e.number; ; id, number = e.parentID(), e.parentNumber() {
		if !usable(id) && number <= listed && number > bases[0].number {
			listed = bases[slices.IndexFunc(bases, func(b *entry) bool { return b.number >= number })-1].number
			more, err := c.listBetween(ctx, listed, number)
			if err != nil {
				return nil, err
			}
			learn(more)
		}
		if e = byID[id]; e == nil {
			return nil, c.broken(number, fmt.Errorf("its entry %s is missing", id))
		}
		switch found = append(found, e); {
		case !e.sound:
			return nil, c.broken(number, cmp.Or(c.spoiled[e.path()], fmt.Errorf("a part of %s is missing", e.path())))
		case e.dir == baseDir:
			slices.Reverse(found)
			return found, nil
		}
	}
}

// listBetween adds the increments with a range of numbers to the log, and returns them.
func (c *catalog) listBetween(ctx context.Context, first, last uint64) (more []*entry, _ error) {
	end := fmt.Sprintf(numberFormat, last+1)
	for s, err := range streams(ctx, c.in, logDir, fmt.Sprintf(numberFormat, first)) {
		if err != nil {
			return nil, err
		}
		if s.id >= end {
			break
		}
		c.add(&more, s)
	}
	c.log = slices.SortedFunc(slices.Values(slices.Concat(more, c.log)), (*entry).compare)
	return more, nil
}

// broken returns the error for a chain that lacks an entry. It names the last time before that one.
func (c *catalog) broken(number uint64, why error) error {
	var last int64
	for _, e := range slices.Concat(c.bases, c.log) {
		switch {
		case e.number >= number || !e.sound:
		case e.dir != logDir:
			last = max(last, e.ended)
		default:
			last = max(last, e.began)
		}
	}
	if last == 0 {
		return incomplete{fmt.Errorf("%w, and it has nothing earlier", damaged{why})}
	}
	return incomplete{fmt.Errorf("%w; choose the time %s, or an earlier one", damaged{why}, moment(last))}
}
