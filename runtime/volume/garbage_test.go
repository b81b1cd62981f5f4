package volume

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
)

// tidiesOnce runs [Volume.Tidy] until its first search for orphans has ended.
func (m mounted) tidiesOnce(history time.Duration) {
	ctx, cancel := context.WithTimeout(m.Context(), time.Minute)
	defer cancel()
	run := m.tables()
	m.volume.Tidy(ctx, func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		if strings.HasPrefix(st.Text, "INSERT") {
			defer cancel()
		}
		return run(ctx, st)
	}, history)
}

// Orphans were sought only by a process that had run for seven days.
func TestOrphansGoAfterTheHistoryHoweverOftenTheWriterChanges(t *testing.T) {
	r := newRig(t)
	ctx, m := t.Context(), r.mount()
	r.must(write(m.File, "data/kept", 0, make([]byte, chunkSize)))
	m.stores()
	want := r.tree(m.File, "data")
	// The age of a blob doesn't count, because a restore may have just removed its row.
	_, err := r.blobs.Put(ctx, "b", "orphan", strings.NewReader(""), capability.PutOptions{Modified: time.Unix(1, 0)})
	r.must(err)
	for day, blobs := range []int{2, 2, 2, 1} {
		if r.mount().tidiesOnce(48 * time.Hour); r.countBlobs() != blobs {
			t.Fatalf("there are %d blobs after %d days, want %d", r.countBlobs(), day, blobs)
		}
		_, err := r.tables().rows(ctx, "UPDATE garbage SET since = since - 24*60*60")
		r.must(err)
	}
	r.same(r.tree(r.mount().File, "data"), want)
}

func TestBlobInFlightIsNoOrphan(t *testing.T) {
	r := newRig(t)
	ctx, old, current := t.Context(), r.mount().volume, r.mount().volume
	r.must(current.putBlob(ctx, current.cfg.Writer.prefix()+"sent", nil))
	for name, v := range map[string]*Volume{"old": old, "current": current} {
		if r.must(v.FindOrphans(ctx, r.tables(), 0), v.Collect(ctx, r.tables(), 0)); r.countBlobs() != 1 {
			t.Fatalf("the %s writer has deleted the blob", name)
		}
	}
}

func TestWrongClockOfTheDatabaseDeletesNoOrphanEarly(t *testing.T) {
	r := newRig(t)
	ctx, m := t.Context(), r.mount()
	_, err := r.blobs.Put(ctx, "b", "orphan", strings.NewReader(""), capability.PutOptions{})
	r.must(err)
	m.volume.cfg.Clock = clocktest.Ahead(-2 * time.Hour)
	r.must(m.volume.FindOrphans(ctx, r.tables(), time.Hour))
	// The orphan is due in three hours by this host's clock.
	for _, step := range []struct {
		passed, ahead time.Duration
		blobs         int
	}{{2 * time.Hour, 0, 1}, {2 * time.Hour, 2 * time.Hour, 1}, {0, 0, 0}} {
		_, err := r.tables().rows(ctx, "UPDATE garbage SET since = since - ?", int64(step.passed.Seconds()))
		r.must(err)
		m.volume.cfg.Clock = clocktest.Ahead(step.ahead)
		r.must(m.volume.Collect(ctx, r.tables(), 0))
		if r.countBlobs() != step.blobs {
			t.Fatalf("there are %d blobs after %+v", r.countBlobs(), step)
		}
	}
}
