package claims

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Nobody tells a voter that a schedule has ended, so it forgets the oldest claims.
const (
	keepFor  = 30 * calendar.Day
	keepMost = 20_000
)

// Book holds the last claim of each schedule.
type Book struct {
	path string

	writing chan struct{} // has a token while the file is written
	written uint64        // how many changes the file has; guarded by writing

	mu      sync.Mutex           // guards the fields below
	last    map[string]*pb.Claim // by schedule id
	changes uint64
}

// New returns an empty book that is stored at path. Without a path, it is only in memory.
func New(path string) *Book {
	return &Book{path: path, writing: make(chan struct{}, 1), last: map[string]*pb.Claim{}}
}

// Read takes in the claims of the file, if there is one. It takes in none of a damaged file.
func (b *Book) Read() error {
	kept := &pb.KeptClaims{}
	err := keptfile.Read(b.path, kept)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, c := range kept.GetClaims() {
		b.enter(c)
	}
	return nil
}

// Keep accepts a claim and writes it to disk, or returns an earlier claim that excludes it. Claims
// that arrive together share one write.
func (b *Book) Keep(ctx context.Context, c *pb.Claim) (earlier *pb.Claim, err error) {
	earlier, change := b.enter(c)
	if earlier != nil || b.path == "" {
		return earlier, nil
	}
	select {
	case b.writing <- struct{}{}:
		defer func() { <-b.writing }()
	case <-ctx.Done():
		return nil, fmt.Errorf("write %s: %w", b.path, context.Cause(ctx))
	}
	if b.written >= change {
		return nil, nil
	}
	all, changes := b.newest()
	if err := keptfile.Write(b.path, &pb.KeptClaims{Claims: all}); err != nil {
		return nil, err
	}
	b.written = changes
	return nil, nil
}

func (b *Book) enter(c *pb.Claim) (earlier *pb.Claim, change uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	last := b.last[c.GetScheduleId()]
	switch {
	case last != nil && excludes(last, c):
		return last, 0
	case last == nil || !repeats(last, c) || claimedAt(c).After(claimedAt(last)):
		b.last[c.GetScheduleId()] = c
		b.changes++
	}
	return nil, b.changes
}

// excludes reports whether the run of the last claim stands for the time of the next one, too. A
// claim from the far future was made with a wrong clock.
func excludes(last, next *pb.Claim) bool {
	return !repeats(last, next) && !next.GetDueAt().AsTime().After(claimedAt(last)) &&
		claimedAt(last).Sub(claimedAt(next)) <= fact.ClockCorrection
}

func repeats(last, next *pb.Claim) bool {
	return last.GetHolder() == next.GetHolder() && proto.Equal(last.GetDueAt(), next.GetDueAt())
}

func claimedAt(c *pb.Claim) time.Time { return c.GetClaimedAt().AsTime() }

// newest forgets old claims, and returns the others.
func (b *Book) newest() (all []*pb.Claim, changes uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all = slices.SortedFunc(maps.Values(b.last), func(a, b *pb.Claim) int { return claimedAt(a).Compare(claimedAt(b)) })
	for len(all) > keepMost || len(all) > 0 && time.Since(claimedAt(all[0])) > keepFor {
		delete(b.last, all[0].GetScheduleId())
		all = all[1:]
	}
	return all, b.changes
}
