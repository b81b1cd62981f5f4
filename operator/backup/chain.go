package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/wasmatrix/wasmatrix/operator/backup/store"
)

// newest is the time that asks for all entries.
const newest = math.MaxInt64

// chain is a base, followed by the increments that continue it.
type chain []*entry

func (c chain) head() *entry { return c[len(c)-1] }

// incomplete is the error for a backup that lacks the entries that are asked for.
type incomplete struct{ error }

// catalog is what has been listed of a backup.
type catalog struct {
	in         store.Store
	bases      []*entry // sorted
	log        []*entry // sorted; only those after some base
	unfinished []*stream
	spoiled    map[string]error // by path, the entries in which a reader has found damage
}

func openCatalog(ctx context.Context, in store.Store) (*catalog, error) {
	c := &catalog{in: in, spoiled: map[string]error{}}
	for s, err := range streams(ctx, in, baseDir, "") {
		if err != nil {
			return nil, err
		}
		c.add(&c.bases, s)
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

// errEarlier says that a chain leads to increments that were not listed.
var errEarlier = errors.New("the chain begins earlier")

// find returns the chain for a time. If it can, it ends with increments that began after that
// time, because they have the last commits before it.
func (c *catalog) find(ctx context.Context, at int64) (chain, error) {
	bases := slices.DeleteFunc(slices.Clone(c.bases), func(b *entry) bool { return b.ended > at })
	if len(bases) == 0 && len(c.bases) > 0 {
		return nil, incomplete{fmt.Errorf("it reaches back only to %s", moment(c.bases[0].ended))}
	}
	for _, b := range slices.Backward(bases) {
		if err := c.listLog(ctx, b.number, at); err != nil {
			return nil, err
		}
		head := bases[len(bases)-1]
		for _, e := range c.log {
			if e.began <= at && e.compare(head) > 0 {
				head = e
			}
		}
		if n := len(c.log); n > 0 && c.log[n-1].began > at {
			if found, err := c.trace(c.log[n-1], bases, b.number); err == nil {
				return found, nil
			}
		}
		if found, err := c.trace(head, bases, b.number); !errors.Is(err, errEarlier) {
			return found, err
		}
	}
	if err := c.listLog(ctx, 0, at); err != nil { // so that a writer knows the last number
		return nil, err
	}
	return nil, incomplete{errors.New("it has no complete base; `wasmatrix backup status` tells whether one is being written")}
}

// trace follows the parents of an entry to a base. The log was listed from a number on.
func (c *catalog) trace(e *entry, bases []*entry, listed uint64) (found chain, _ error) {
	byID := map[string]*entry{}
	for _, one := range slices.Concat(c.log, bases) {
		if one.sound || byID[one.id] == nil {
			byID[one.id] = one
		}
	}
	for e = byID[e.id]; ; e = byID[e.parentID()] {
		switch found = append(found, e); {
		case !e.sound:
			return nil, c.broken(e.number, cmp.Or(c.spoiled[e.path()], fmt.Errorf("a part of %s is missing", e.path())))
		case e.dir == baseDir:
			slices.Reverse(found)
			return found, nil
		case e.number <= listed:
			return nil, errEarlier
		case byID[e.parentID()] == nil:
			return nil, c.broken(e.number-1, fmt.Errorf("its entry %s is missing", e.parentID()))
		}
	}
}

// broken returns the error for a chain that lacks an entry. It names the last time before that one.
func (c *catalog) broken(number uint64, why error) error {
	var last int64
	for _, e := range slices.Concat(c.bases, c.log) {
		switch {
		case e.number >= number || !e.sound:
		case e.dir == baseDir:
			last = max(last, e.ended)
		default:
			last = max(last, e.began)
		}
	}
	if last == 0 {
		return incomplete{fmt.Errorf("%w, and it has nothing earlier", why)}
	}
	return incomplete{fmt.Errorf("%w; choose the time %s, or an earlier one", why, moment(last))}
}
