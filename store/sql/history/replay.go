package history

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Replay builds databases from the packs of a [Packer].
type Replay struct {
	wanted    func(Key) bool
	space     *workspace
	databases map[Key]*replayed
	open      *replayed // gets the next pieces; nil to skip them
	plain     []byte
	newest    int64
}

// replayed is a database in a replay.
type replayed struct {
	Image

	index  uint64 // of the last commit or image
	frozen bool   // it has reached the time
	broken error  // why the image is wrong
}

// NewReplay returns a replay for the databases that wanted reports, or for all if that is nil. dir
// is for a temporary file, which becomes as large as they are.
func NewReplay(dir string, wanted func(Key) bool) *Replay {
	return &Replay{wanted: wanted, space: &workspace{dir: dir, cached: cachedBlocks}, databases: map[Key]*replayed{}}
}

// Apply applies the next pack. It skips the commits that a database has already. A database stays
// as it is from its first commit after a time on.
func (r *Replay) Apply(pack []byte, until time.Time) (err error) {
	if r.plain, err = decompress(r.plain, pack); err != nil {
		return fmt.Errorf("read changes of databases: %w", err)
	}
	return records(r.plain).each(Range{0, math.MaxUint64}, func(c *pb.DatabaseChange) error {
		if c.GetCommit() != nil {
			r.open = r.begin(c, until)
		}
		if r.open == nil {
			return nil
		}
		if err := r.open.apply(c); !errors.Is(err, errDelta) {
			return err
		}
		r.open.broken, r.open = errDelta, nil
		return nil
	})
}

// begin returns the database that gets the deltas of a commit, or nil if none does.
func (r *Replay) begin(c *pb.DatabaseChange, until time.Time) *replayed {
	k, commit := keyOf(c), c.GetCommit()
	if r.wanted != nil && !r.wanted(k) {
		return nil
	}
	d := r.databases[k]
	if d == nil {
		d = &replayed{Image: Image{space: r.space}}
		r.databases[k] = d
	}
	at := time.Unix(0, c.GetTime())
	switch {
	case d.frozen, c.GetIndex() < d.index, c.GetIndex() == d.index && !commit.GetImage():
		return nil
	case at.After(until):
		d.frozen = true
		return nil
	case commit.GetImage() || commit.GetSize() == 0:
		d.clear()
		d.broken = nil
	case commit.GetLost():
		d.broken = fmt.Errorf("its change at %s was not recorded, and the next copy of it is later; choose another time", moment(at))
	case d.broken == nil && commit.GetSumBefore() != d.sum:
		d.broken = fmt.Errorf("changes before %s are missing; choose an earlier time", moment(at))
	}
	if r.newest = max(r.newest, c.GetTime()); commit.GetSizeBefore() == 0 {
		d.Owner = commit.GetOwner()
	}
	if d.index, d.size, d.sum = c.GetIndex(), commit.GetSize(), commit.GetSum(); d.broken != nil || d.size == 0 {
		return nil
	}
	return d
}

func moment(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Newest returns the time of the last commit that was applied.
func (r *Replay) Newest() time.Time { return time.Unix(0, r.newest) }

// StoppedTooEarly reports whether a database is damaged that a later image might have replaced.
func (r *Replay) StoppedTooEarly() bool {
	for _, d := range r.databases {
		if d.frozen && d.broken != nil {
			return true
		}
	}
	return false
}

// Each checks the databases that exist, and passes them on, sorted by provider and name. One that
// isn't what it was in the cluster comes with the reason.
func (r *Replay) Each(use func(k Key, image *Image, damage error) error) error {
	byName := func(a, b Key) int { return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Name, b.Name)) }
	for _, k := range slices.SortedFunc(maps.Keys(r.databases), byName) {
		d := r.databases[k]
		if d.size == 0 {
			continue
		}
		if d.broken == nil {
			if d.broken = d.check(); d.broken != nil && !errors.Is(d.broken, errSum) {
				return d.broken
			}
		}
		if err := use(k, &d.Image, d.broken); err != nil {
			return err
		}
	}
	return nil
}

// Close deletes the temporary file.
func (r *Replay) Close() error { return r.space.close() }
