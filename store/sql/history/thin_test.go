package history

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// shared is a small log of several apps. Those with a dash are previews.
type shared struct {
	*replica

	writers []string // the app of each entry, from 1
}

func newShared(t *testing.T) *shared {
	t.Helper()
	s := &shared{replica: newReplica(t), writers: []string{""}}
	s.room = leastThinned
	s.reopen(s.cfg.Dir, 0)
	return s
}

func (s *shared) reopen(dir string, applied uint64) {
	s.Close()
	s.open(dir, applied)
	s.writers = slices.Clone(s.writers[:applied+1])
	s.cfg.Previews = func() func(string, time.Time) bool {
		return func(app string, _ time.Time) bool { return strings.Contains(app, "-") }
	}
}

func (s *shared) last() uint64 { return uint64(len(s.writers) - 1) }

func (s *shared) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write appends commits of so many KiB each.
func (s *shared) write(app string, count, kib int) {
	for range count {
		s.add(app, kib, &pb.ChangeCommit{SizeBefore: 1, Size: 1})
	}
}

func (s *shared) add(app string, kib int, commit *pb.ChangeCommit) {
	s.writers = append(s.writers, app)
	delta := make([]byte, kib<<10)
	_, _ = rand.NewChaCha8([32]byte{byte(s.last())}).Read(delta)
	s.Append(&pb.DatabaseChange{Index: s.last(), Time: at(s.last()).UnixNano(), Name: app + ".db", Delta: delta, Commit: commit})
}

// restores reports whether an app can return to the time of an entry. It checks what is read.
func (s *shared) restores(app string, index uint64) bool {
	s.t.Helper()
	var got, want []uint64
	after, err := s.EntryAt(s.t.Context(), at(index), s.last(), Only(app))
	if err == nil {
		err = s.Each(s.t.Context(), Range{after, s.last()}, Only(app), func(c *pb.DatabaseChange) error {
			if keyOf(c).app() == app {
				got = append(got, c.GetIndex())
			}
			return nil
		})
	}
	for n := index + 1; n <= s.last(); n++ {
		if s.writers[n] == app {
			want = append(want, n)
		}
	}
	if !errors.Is(err, ErrHole) && (err != nil || !slices.Equal(got, want)) {
		s.t.Errorf("after entry %d, %s has the changes %v, %v; want %v", index, app, got, err, want)
	}
	return err == nil
}

// since returns the first entry to which the log says that an app can return, and checks that.
func (s *shared) since(app string) uint64 {
	s.t.Helper()
	first := uint64(s.Reach().Since(Key{Name: app}).Sub(epoch) / time.Second)
	if !s.restores(app, first) && first <= s.last() {
		s.t.Errorf("%s can't return to entry %d, which the log claims", app, first)
	}
	s.restores(app, max(first, 1)-1)
	return first
}

// wantWhole makes room, and checks that exactly some apps have lost nothing.
func (s *shared) wantWhole(apps ...string) {
	s.t.Helper()
	s.makeRoom(s.t.Context())
	for _, app := range slices.Compact(slices.Sorted(slices.Values(s.writers[1:]))) {
		if first := s.since(app); (first == 1) != slices.Contains(apps, app) {
			s.t.Errorf("%s reaches back to entry %d of %d; want all only for %q", app, first, s.last(), apps)
		}
	}
	if used, room := s.Usage(); used > room || len(s.files()) != len(s.segments) {
		s.t.Errorf("%d segments in %d files take %d of %d bytes", len(s.segments), len(s.files()), used, room)
	}
}

// Closing five previews once ended the undo of another app.
func TestPreviewsLoseTheirHistoryFirstAndThenTheLargestApp(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	s.write("quiet", 2, 200)
	s.write("shop", 12, 200)
	s.write("shop-1", 10, 200)
	s.wantWhole("quiet", "shop")
	if since, full := s.Full(); full {
		t.Errorf("it warns that production reaches back only to %s", since)
	}
	for range 5 {
		s.write("shop", 20, 200)
		s.wantWhole("quiet")
	}
	if since, full := s.Full(); !full || !since.Equal(at(s.since("shop"))) || s.since("shop") > s.last()-10 || len(s.segments) > 8 {
		t.Errorf("with %d segments, it is full: %t, since %s", len(s.segments), full, since)
	}
	apps, shop := s.Reach().Shortened(map[Key]string{{Name: "shop"}: "creator"}), at(s.since("shop"))
	if !apps["shop"].Equal(shop) || !apps["creator"].Equal(shop) || !apps["quiet"].IsZero() {
		t.Errorf("it is shortened for %v", apps)
	}
}

func TestLargeRecentChangeCanBeUndone(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	s.write("quiet", 1, 1)
	for _, app := range []string{"a", "b", "c"} {
		s.write(app, 1, 1024)
	}
	s.write("mistake", 2, 1024)
	s.wantWhole("quiet", "c", "mistake")
}

func TestThinnedChangesComeBackFromAReplicaThatHasThem(t *testing.T) {
	t.Parallel()
	s, also, whole := newShared(t), newShared(t), newShared(t)
	for _, one := range []*shared{s, also, whole} {
		one.write("quiet", 2, 1)
		one.write("shop", 20, 512)
	}
	s.wantWhole("quiet")
	also.wantWhole("quiet")
	before := s.since("shop")
	s.room = 2 * leastThinned
	s.fill(also.replica)
	if s.since("shop") != before || s.Edits() > 0 {
		t.Error("it has taken a thinned segment")
	}
	s.fill(whole.replica)
	if first := s.since("shop"); first >= before || first == 1 {
		t.Errorf("with twice the room, it reaches back to entry %d, after %d", first, before)
	}
	s.room = 1 << 30
	s.fill(whole.replica)
	s.wantWhole("quiet", "shop")
	s.reopen(s.cfg.Dir, 5) // inside of a segment of the other replica
	s.wantWhole("quiet", "shop")
}

func TestCutoffCoversOvertakingEntriesAndStaysInItsRange(t *testing.T) {
	all := cutoffs{}
	all.add("shop", &pb.HistoryCutoff{Index: 2, Time: 20})
	all.add("shop", &pb.HistoryCutoff{Index: 3, Time: 10})
	if later := (part{cutoffs: all}).redraft(3, 5).about; later.GetSince() != 20 || len(later.GetCutoffs()) > 0 {
		t.Errorf("the entries after %v are described by %v", all, later)
	}
}

func TestNoReaderOverlooksThinnedChanges(t *testing.T) {
	t.Parallel()
	s, ctx := newShared(t), t.Context()
	s.write("quiet", 1, 0)
	state := State{Key: Key{Name: "shop.db"}, Content: pages.NewChanges(nil, t.TempDir())}
	selection := Selection{To: at(1), Needed: []Key{state.Key}, Covers: func(Key) bool { return true }, Keep: true}
	early, err := s.Rewind(ctx, selection, s.last)
	s.must(err)
	s.write("shop", 30, 200)
	s.wantWhole("quiet")
	state.Index = s.last()
	_, errChanged := early.Changed(ctx, s.last())
	early.Close()
	_, errRewind := s.Rewind(ctx, selection, s.last)
	selection.To, selection.Needed = at(2), []Key{{Name: "quiet.db"}}
	other, err := s.Rewind(ctx, selection, s.last)
	s.must(err)
	other.Close()
	selection.Needed[0] = state.Key
	_, errOther := s.Rewind(ctx, selection, s.last)
	for reader, err := range map[string]error{
		"an open rewind": errChanged, "a kept rewind": errRewind, "the rewind of another database": errOther,
		"an undo":    s.Undo(ctx, state, at(1), t.TempDir(), func(*Image) error { return nil }),
		"a backup":   (&Packer{Add: func([]byte) error { return nil }}).Changes(ctx, s.Log, Range{1, s.last()}),
		"an excerpt": s.EachNeeded(ctx, "shop", Range{1, s.last()}, func(*pb.DatabaseChange) (bool, error) { return false, nil }),
	} {
		if !errors.Is(err, ErrHole) {
			t.Errorf("%s gets %v", reader, err)
		}
	}
	raw, err := os.ReadFile(s.files()[0])
	s.must(err)
	if _, err := segmentHead.Open(bytes.NewReader(raw)); !errors.Is(err, errDamaged) {
		t.Errorf("version 0.5 gets %v", err)
	}
}

func TestThinnedDeletionsCannotBeUndoneAndKeepTheirOwner(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	s.add("large", 1024, &pb.ChangeCommit{SizeBefore: 1, Owner: "shop"})
	s.write("large", 4, 1024)
	s.wantWhole()
	if reach := s.Reach(); reach.FormerOwners()[Key{Name: "large.db"}] != "shop" || len(reach.Deletions()) > 0 {
		t.Errorf("the owners are %v, and the deletions %v", reach.FormerOwners(), reach.Deletions())
	}
	began := s.last() + 1
	for range 5 {
		s.add("large", 1024, nil)
	}
	s.add("large", 1, &pb.ChangeCommit{SizeBefore: 1, Began: began})
	s.wantWhole()
	if got := s.Reach().Deletions(); len(got) > 0 {
		t.Errorf("without their first pieces, these can be undone: %v", got)
	}
}

func TestThinningSparesWhatTheBackupNeedsUnlessThatIsFarBehind(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	s.cfg.Unsaved = func(int64) (time.Time, int64) { return at(4), 1 }
	s.write("quiet", 1, 1)
	s.write("shop", 3, 1024)
	s.write("shop-1", 1, 1024)
	s.wantWhole("quiet", "shop-1")
	before := s.since("shop")
	s.write("shop-1", 5, 1024)
	s.wantWhole("quiet")
	if s.since("shop") != before {
		t.Error("production has made room for what the backup lacks of a preview")
	}
}

func TestAllLoseTheirOldestChangesIfThinningCannotHelp(t *testing.T) {
	for why, prepare := range map[string]func(*shared){
		"an older node":  func(s *shared) { s.cfg.Previews = func() func(string, time.Time) bool { return nil } },
		"a failing disk": func(s *shared) { disktest.Intercept(s.t, s.cfg.Dir, func(*os.File) error { return os.ErrClosed }) },
		"faster writes":  func(s *shared) { s.write("shop", mostBacklog>>20, 1024) },
	} {
		t.Run(why, func(t *testing.T) {
			s := newShared(t)
			s.write("quiet", 1, 1)
			prepare(s)
			s.write("shop", 6, 1024)
			s.wantWhole()
		})
	}
}

func TestSegmentsOfEarlierVersionsAreThinned(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	s.write("quiet", 1, 1)
	s.write("shop", 6, 1024)
	for _, path := range s.files() {
		raw, err := os.ReadFile(path)
		s.must(err)
		rest := bytes.NewBuffer(raw)
		about, err := readAbout(rest)
		s.must(err)
		about.Shares, about.Measured = nil, false
		head, err := proto.Marshal(about)
		s.must(errors.Join(err, os.WriteFile(path, append(segmentHead.Seal(head), rest.Bytes()...), 0o600)))
	}
	s.reopen(s.cfg.Dir, s.last())
	s.wantWhole("quiet")
}

func TestThinningSurvivesAPowerFailure(t *testing.T) {
	t.Parallel()
	s, power := newShared(t), disktest.New(t, t.TempDir())
	s.reopen(power.Dir, 0)
	s.write("quiet", 2, 1)
	s.write("shop", 8, 1024)
	s.Sync()
	first := s.files()[0]
	content, err := os.ReadFile(first)
	s.must(err)
	s.wantWhole("quiet")
	s.must(atomicfile.Write(first, content))            // only the deletions of the other merged ones reach the disk
	for _, snapshot := range []uint64{s.last(), 4, 3} { // the later ones are inside of the merged segment
		left := t.TempDir()
		power.AfterPowerFailure(left, 0)
		s.reopen(left, snapshot)
		if s.since("quiet") != 1 || s.since("shop") == 0 || len(s.files()) != len(s.segments) {
			t.Errorf("with a snapshot of entry %d, the files are %q", snapshot, s.files())
		}
	}
}

func TestKeeperThinsBesideReaders(t *testing.T) {
	t.Parallel()
	s := newShared(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer cancel()
	keeping.Go(func() { Keeper{Log: func() *Log { return s.Log }, TidyEvery: time.Hour}.Run(ctx) })
	for range 20 {
		s.write("quiet", 1, 1)
		s.write("shop", 1, 1024)
		for used, _ := s.Usage(); used > s.room; used, _ = s.Usage() {
			s.must(ctx.Err())
			s.must(s.Each(ctx, Range{0, min(2, s.last())}, Only("quiet"), func(*pb.DatabaseChange) error { return nil }))
		}
	}
}

//test:later
func TestThinnedLogHasAllThatItClaims(t *testing.T) {
	t.Parallel()
	apps := []string{"quiet", "shop", "blog", "shop-1", "shop-2"}
	for seed := range uint64(2) {
		s, random := newShared(t), rand.New(rand.NewPCG(seed, 0))
		s.write("quiet", 1, 1)
		for range 10 {
			for range 4 {
				s.write(apps[1+random.IntN(len(apps)-1)], 1+random.IntN(3), random.IntN(400))
				s.write([]string{"quiet", "erased"}[random.IntN(2)], 1, 1)
			}
			s.Seal(s.last())
			snapshot := s.last()
			s.write("shop-1", 1, 1024)
			s.makeRoom(t.Context())
			switch random.IntN(4) {
			case 0:
				s.reopen(s.cfg.Dir, snapshot)
			case 1: // a new voter
				other := newShared(t)
				other.writers, other.room = s.writers, 1<<30
				other.reopen(t.TempDir(), s.last()-random.Uint64N(s.last()/2))
				other.fill(s.replica)
				s, other.room = other, s.room
			case 2:
				s.must(s.Erase(t.Context(), []Erasure{{Until: at(s.last()), Of: func(k Key) bool { return k.app() == "erased" }}}, false))
			}
			for _, app := range apps {
				s.restores(app, random.Uint64N(s.last()))
				if first := s.since(app); app == "quiet" && first != 1 {
					t.Fatalf("with seed %d, the quiet app reaches back only to entry %d", seed, first)
				}
			}
		}
	}
}
