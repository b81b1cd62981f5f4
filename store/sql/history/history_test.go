package history

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

var (
	db    = Key{"sql", "db"}
	epoch = time.Now().Add(-time.Hour)
)

// at returns the time of an entry.
func at(index uint64) time.Time { return epoch.Add(time.Duration(index) * time.Second) }

// replica is a log with one database, whose commits each change a block.
type replica struct {
	*Log
	t        *testing.T
	room     int64
	holed    int
	skew     time.Duration // of the leader's clock
	versions [][]byte      // by index
}

func newReplica(t *testing.T) *replica {
	t.Helper()
	r := &replica{t: t, room: 1 << 30, versions: [][]byte{nil}}
	r.open(t.TempDir(), 0)
	return r
}

func (r *replica) open(dir string, applied uint64) {
	r.Log = Open(Config{
		Dir: dir, Room: func(int64) int64 { return r.room }, Holed: func() { r.holed++ }, Log: slog.New(slog.DiscardHandler),
	}, applied, at(applied))
}

func (r *replica) applied() uint64 { return uint64(len(r.versions) - 1) }

func (r *replica) state(index uint64) State {
	content := pages.NewChanges(nil, r.t.TempDir())
	_, err := content.WriteAt(r.versions[index], 0)
	sum, failure := pages.Sum(content)
	if err = errors.Join(err, failure); err != nil {
		r.t.Fatal(err)
	}
	return State{Key: db, Content: content, Index: index, Sum: sum}
}

// commit appends commits, and seals a segment after every third one.
func (r *replica) commit(count int) {
	const blocks = 3
	for range count {
		index := r.applied() + 1
		before, after, n := make([]byte, blocks*pages.BlockSize), make([]byte, blocks*pages.BlockSize), int(index%blocks)
		copy(before, r.versions[index-1])
		copy(after, before)
		_, _ = rand.NewChaCha8([32]byte{byte(index)}).Read(after[n*pages.BlockSize:][:1000])
		r.versions = append(r.versions, after)
		from, to := r.state(index-1), r.state(index)
		r.Append(&pb.DatabaseChange{
			Index: index, Time: at(index).Add(r.skew).UnixNano(), ProviderId: db.Provider, Name: db.Name,
			Delta:  AppendDelta(nil, uint32(n), before[n*pages.BlockSize:][:pages.BlockSize], after[n*pages.BlockSize:][:pages.BlockSize]),
			Commit: &pb.ChangeCommit{SizeBefore: from.Content.Size(), Size: to.Content.Size(), SumBefore: from.Sum, Sum: to.Sum},
		})
		if index%3 == 0 {
			r.Seal(index)
		}
	}
}

func (r *replica) undo(to time.Time) (content []byte, err error) {
	err = r.Undo(r.t.Context(), r.state(r.applied()), to, r.t.TempDir(), func(i *Image) (err error) {
		content, err = io.ReadAll(i.File())
		return err
	})
	return content, err
}

// wantReach checks that the history has exactly the states from an entry on.
func (r *replica) wantReach(first uint64) {
	r.t.Helper()
	if got := r.Reach().Since(db); !got.Equal(at(first)) {
		r.t.Errorf("it reaches back to entry %v, want %d", got.Sub(epoch).Seconds(), first)
	}
	for index := range r.applied() + 1 {
		got, err := r.undo(at(index).Add(time.Second / 2))
		if index < first && !errors.Is(err, ErrHole) || index >= first && (err != nil || !bytes.Equal(got, r.versions[index])) {
			r.t.Errorf("the state after entry %d has %d bytes, %v", index, len(got), err)
		}
	}
}

func (r *replica) files() []string {
	all, err := filepath.Glob(filepath.Join(r.cfg.Dir, "*"))
	if err != nil {
		r.t.Fatal(err)
	}
	return all
}

// fill gets from another replica what that has of the holes.
func (r *replica) fill(from *replica) {
	r.t.Helper()
	for last := []Range(nil); !slices.Equal(last, r.Holes(time.Now())); {
		last = r.Holes(time.Now())
		for _, hole := range last {
			raw, err := from.Export(hole)
			if raw != nil {
				err = errors.Join(r.Import(raw), r.Import(raw)) // a message may come twice
			}
			if err != nil {
				r.t.Fatal(err)
			}
		}
	}
}

func TestDeltaUndoesAndRepeatsAChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := bytes.Repeat([]byte{rapid.Byte().Draw(t, "filler")}, pages.BlockSize)
		after := slices.Clone(before)
		for range rapid.IntRange(0, 5).Draw(t, "changes") {
			copy(after[rapid.IntRange(0, pages.BlockSize-1).Draw(t, "at"):], rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
		}
		delta, block := AppendDelta(nil, 7, before, after), slices.Clone(before)
		for _, want := range [][]byte{after, before} {
			if err := applyDelta(delta, func(uint64) ([]byte, error) { return block, nil }); err != nil || !bytes.Equal(block, want) {
				t.Fatalf("the block differs, %v", err)
			}
		}
	})
}

func TestEveryStateIsKeptAcrossARestart(t *testing.T) {
	r := newReplica(t)
	r.commit(11)
	r.wantReach(1)

	r.Close()
	r.open(r.cfg.Dir, 6) // Raft applies the entries after its snapshot again
	r.versions = r.versions[:7]
	r.commit(7)
	r.wantReach(1)
}

// After one commit with a time in the future, each restore to a time before that one gave the state
// before this commit, without an error. Nor did the history expire until then.
func TestWrongClockAffectsOnlyItsOwnCommits(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for _, skew := range []time.Duration{time.Minute, -time.Minute, year, -50 * year} {
		for _, wrong := range []uint64{0, 1, 4} {
			r := newReplica(t)
			r.commit(4)
			r.skew = skew
			r.commit(int(wrong) + 1)
			r.skew = 0
			r.commit(9)
			for index := range r.applied() {
				got, err := r.undo(at(index).Add(time.Second / 2))
				switch {
				case index >= 4 && index <= 5+wrong: // when the clock was wrong
				case index == 0 && !errors.Is(err, ErrHole), index > 0 && !bytes.Equal(got, r.versions[index]):
					t.Errorf("with %d commits off by %s, the state after entry %d differs: %v", wrong+1, skew, index, err)
				}
			}
			if r.Tidy(at(100).Add(Kept)); len(r.files()) > 0 {
				t.Errorf("with %d commits off by %s, it keeps %v", wrong+1, skew, r.files())
			}
		}
	}
}

// A restore to a time after the clock's correction deleted all that was written before it.
func TestChangesOfAClusterThatBeganWithAFastClockAreKept(t *testing.T) {
	for _, fast := range []int{1, 2, 7} {
		for _, later := range []int{0, 1, 5} {
			r := newReplica(t)
			r.skew = 100 * 365 * 24 * time.Hour
			r.commit(fast)
			r.skew = 0
			r.commit(later)
			for index := uint64(fast); index <= r.applied(); index++ {
				got, err := r.EntryAt(t.Context(), at(index).Add(time.Second/2), r.applied(), Only())
				if got != index || err != nil {
					t.Errorf("after %d fast commits and %d others, the time of entry %d gives %d, %v", fast, later, index, got, err)
				}
			}
		}
	}
}

// For as long as the clock had been ahead, restores offered no undo, and few changes never expired.
func TestHistoryThatBeganInTheFutureReachesBackAndIsSealed(t *testing.T) {
	r := newReplica(t)
	r.skew = 365 * 24 * time.Hour
	r.commit(1)
	r.skew = 0
	r.commit(1)
	if since := r.Reach().Since(db); since.After(at(2)) {
		t.Errorf("it reaches back to %s", since)
	}
	if r.Tidy(at(2).Add(2 * sealAfter)); len(r.files()) != 1 {
		t.Errorf("it has the files %v", r.files())
	}
}

func TestOldestChangesGoFirst(t *testing.T) {
	r := newReplica(t)
	r.commit(13)
	used, _ := r.Usage()
	r.room = used - 1
	r.Tidy(at(13))
	if r.wantReach(3); len(r.Holes(at(13))) > 0 {
		t.Error("it wants changes for which it has no room")
	}

	r.room = 1 << 30
	r.Tidy(at(7).Add(Kept))
	if r.wantReach(6); len(r.Holes(at(7).Add(Kept))) > 0 {
		t.Error("it wants changes that are too old")
	}
	r.Tidy(at(14).Add(Kept))
	if r.wantReach(13); len(r.files()) > 0 {
		t.Errorf("it keeps %v", r.files())
	}
}

// Such a deletion was listed as one that can be undone, and the restore then said that the history
// reaches back only to a time before the wanted one.
func TestCommitWhoseFirstPiecesAreGoneEndsTheReach(t *testing.T) {
	r := newReplica(t)
	r.commit(3)
	change := func(index uint64, commit *pb.ChangeCommit) {
		r.Append(&pb.DatabaseChange{Index: index, Time: at(index).UnixNano(), ProviderId: db.Provider, Name: db.Name, Commit: commit})
		r.Seal(index)
	}
	change(4, nil)
	change(5, &pb.ChangeCommit{SizeBefore: pages.BlockSize, Began: 4})
	for _, want := range []struct {
		since     uint64
		deletions int
	}{{3, 1}, {5, 0}} {
		used, _ := r.Usage()
		r.room = used - 1
		r.Tidy(at(5))
		if reach := r.Reach(); !reach.Since(db).Equal(at(want.since)) || len(reach.Deletions()) != want.deletions {
			t.Errorf("it reaches back to entry %v with the deletions %v, want %v",
				reach.Since(db).Sub(epoch).Seconds(), reach.Deletions(), want)
		}
	}
}

func TestHolesAreFilledFromSegmentsWithOtherBounds(t *testing.T) {
	whole, late := newReplica(t), newReplica(t)
	whole.commit(17)
	late.commit(4)
	late.Seal(4)
	late.open(late.cfg.Dir, 16) // it has received the files
	late.versions = slices.Clone(whole.versions[:17])
	late.commit(1)
	late.wantReach(16)

	late.fill(whole)
	late.wantReach(1)
	late.open(late.cfg.Dir, 16)
	late.versions = late.versions[:17]
	late.wantReach(1)
}

func TestDamagedSegmentIsNeitherUsedNorPassedOn(t *testing.T) {
	for name, damage := range map[string]func(own, other []byte) []byte{
		"in the description": func(own, _ []byte) []byte { own[len(segmentHead.Magic)+9]++; return own },
		"in the changes":     func(own, _ []byte) []byte { own[len(own)-100]++; return own },
		"cut off":            func(own, _ []byte) []byte { return own[:len(own)/2] },
		"empty":              func(_, _ []byte) []byte { return nil },
		"another one":        func(_, other []byte) []byte { return other },
	} {
		t.Run(name, func(t *testing.T) {
			good, bad, fresh := newReplica(t), newReplica(t), newReplica(t)
			good.commit(10)
			bad.commit(10)
			own, err := os.ReadFile(bad.files()[1])
			other, failure := os.ReadFile(bad.files()[0])
			if err := errors.Join(err, failure, os.WriteFile(bad.files()[1], damage(own, other), 0o600)); err != nil {
				t.Fatal(err)
			}
			fresh.open(t.TempDir(), 10)
			fresh.versions = good.versions
			fresh.fill(bad)
			fresh.wantReach(6)
			if bad.wantReach(6); bad.holed != 1 {
				t.Errorf("the damage was reported %d times", bad.holed)
			}
			bad.fill(good)
			bad.wantReach(1)
		})
	}
}

func TestFailedWriteOnlyShortensTheHistory(t *testing.T) {
	r := newReplica(t)
	r.commit(3)
	if err := os.MkdirAll(filepath.Join(r.path(&pb.HistorySegment{After: 3, Last: 6}), "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	r.commit(7)
	if r.wantReach(6); r.holed != 1 {
		t.Errorf("the hole was reported %d times", r.holed)
	}
}

func TestWrongResultIsRefused(t *testing.T) {
	r := newReplica(t)
	r.commit(4)
	r.versions[4][2000]++
	if _, err := r.undo(at(2)); !errors.Is(err, errSum) {
		t.Errorf("it was answered with %v", err)
	}
}

func TestImageLargerThanMemoryIsReplayed(t *testing.T) {
	content := pages.NewChanges(nil, t.TempDir())
	defer content.Close()
	_, err := io.CopyN(io.NewOffsetWriter(content, 0), rand.NewChaCha8([32]byte{}), (cachedBlocks+100)*pages.BlockSize+512)
	sum, failure := pages.Sum(content)
	replay := NewReplay(t.TempDir(), nil)
	p := Packer{Add: func(pack []byte) error { return replay.Apply(pack, time.Now()) }}
	for index := range uint64(2) { // the second one reuses the slots
		err = errors.Join(err, failure, p.Image(t.Context(), State{Key: db, Content: content, Index: index, Sum: sum}), p.Flush())
	}
	var size int64
	err = errors.Join(err, replay.Each(func(_ Key, i *Image, damage error) error { size = i.Size(); return damage }))
	if err = errors.Join(err, replay.Close()); err != nil || size != content.Size() || replay.space.used != pages.Blocks(size) {
		t.Errorf("it has %d bytes in %d slots, %v", size, replay.space.used, err)
	}
}

func FuzzReplay(f *testing.F) {
	seed, err := records(nil).append(&pb.DatabaseChange{
		Index: 1, Commit: &pb.ChangeCommit{Size: 5000}, Delta: AppendDelta(nil, 1, nil, bytes.Repeat([]byte{1}, 16)),
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(seed))
	f.Fuzz(func(t *testing.T, raw []byte) {
		replay := NewReplay(t.TempDir(), nil)
		defer replay.Close()
		p := Packer{records: raw, Add: func(pack []byte) error { return replay.Apply(pack, time.Now()) }}
		if err := p.Flush(); err != nil && !errors.Is(err, errDelta) {
			t.Error(err)
		}
	})
}

func TestLogWithoutRoomKeepsOnlyWhatABackupNeeds(t *testing.T) {
	r, saved, most := newReplica(t), uint64(3), int64(1<<20)
	r.room, r.cfg.Unsaved = 0, func(int64) (time.Time, int64) { return at(saved), most }
	r.commit(12)
	r.wantReach(3)
	saved = 7
	r.Tidy(time.Now())
	r.wantReach(6)
	most = 4000 // one segment
	r.Tidy(time.Now())
	r.wantReach(9)
}

func TestSyncedChangesSurviveAPowerFailure(t *testing.T) {
	t.Parallel()
	r, power, left := newReplica(t), disktest.New(t, t.TempDir()), t.TempDir()
	r.open(filepath.Join(power.Dir, "history"), 0)
	r.commit(6)
	r.Sync()
	power.AfterPowerFailure(left, 0)
	r.open(filepath.Join(left, "history"), r.applied())
	r.wantReach(1)
}

func TestErasureEndsAtItsTimeAndIsNotRepeated(t *testing.T) {
	t.Parallel()
	r, asked := newReplica(t), false
	r.commit(9)
	erasures := []Erasure{{Until: at(4), Of: func(Key) bool { asked = true; return true }}}
	for _, isNew := range []bool{true, false} {
		asked = false
		if err := r.Erase(t.Context(), erasures, false); err != nil || asked != isNew {
			t.Errorf("the erasure is new: %t, and was applied: %t, %v", isNew, asked, err)
		}
		r.wantReach(4)
	}
}

// The next log of the replica may be using the directory already.
func TestClosedLogDeletesNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.commit(3)
	disktest.Intercept(t, r.cfg.Dir, func(*os.File) error {
		r.Close()
		return os.ErrClosed
	})
	r.Sync()
	if len(r.files()) != 1 {
		t.Errorf("the files are %q", r.files())
	}
}

// A closed log keeps a segment whose file is gone, so a reader would find it again and again.
func TestMissingSegmentIsAHole(t *testing.T) {
	t.Parallel()
	for _, closed := range []bool{false, true} {
		r := newReplica(t)
		r.commit(6)
		if closed {
			r.Close()
		}
		if err := os.Remove(r.files()[0]); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the first read of an open log drops the segment
			if _, err := r.part(1); !errors.Is(err, ErrHole) {
				t.Errorf("closed: %t, got %v", closed, err)
			}
		}
	}
}

func TestReplayReportsADatabaseThatItCannotBuild(t *testing.T) {
	for name, test := range map[string]struct {
		commit       *pb.ChangeCommit
		knownEarlier bool // so the caller can go on to a later image
	}{
		"a lost commit":    {&pb.ChangeCommit{Size: 1, Lost: true}, true},
		"a missing commit": {&pb.ChangeCommit{Size: 1, SumBefore: 1}, true},
		"a wrong result":   {&pb.ChangeCommit{Size: 1, Sum: 1}, false},
	} {
		replay := NewReplay(t.TempDir(), nil)
		p := Packer{Add: func(pack []byte) error { return replay.Apply(pack, at(1)) }}
		later := &pb.DatabaseChange{Index: 2, Time: at(2).UnixNano(), Commit: &pb.ChangeCommit{Image: true}}
		err := errors.Join(p.record(&pb.DatabaseChange{Index: 1, Commit: test.commit}), p.record(later), p.Flush())
		if replay.StoppedTooEarly() != test.knownEarlier {
			t.Errorf("with %s, the replay should ask for a later time: %t", name, test.knownEarlier)
		}
		damage := replay.Each(func(_ Key, _ *Image, damage error) error { return damage })
		if err = errors.Join(err, replay.Close()); err != nil || damage == nil {
			t.Errorf("with %s, the damage is %v: %v", name, damage, err)
		}
	}
}

func TestVerifyFailsUnlessADamagedSegmentIsReplaced(t *testing.T) {
	for _, peers := range [][]string{nil, {"good"}} {
		good, bad := newReplica(t), newReplica(t)
		good.commit(9)
		bad.commit(9)
		if err := os.Truncate(bad.files()[1], 0); err != nil {
			t.Fatal(err)
		}
		k := Keeper{
			Log: func() *Log { return bad.Log }, Peers: func() ([]string, error) { return peers, nil },
			Fetch: func(_ context.Context, _ string, hole Range) ([]byte, error) { return good.Export(hole) },
		}
		if err := k.Verify(t.Context(), func(context.Context, int) error { return nil }); (err != nil) != (peers == nil) {
			t.Errorf("with the peers %q: got %v", peers, err)
		}
	}
}

func TestLaterErasureCanEndAtAnEarlierTime(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.commit(9)
	for _, e := range []Erasure{
		{Until: at(8), Of: func(Key) bool { return false }}, {Until: at(4), Ordered: at(9), Of: func(Key) bool { return true }},
	} {
		if err := r.Erase(t.Context(), []Erasure{e}, false); err != nil {
			t.Fatal(err)
		}
	}
	r.wantReach(4)
}

// A storm (seed 1366545626) found a restored database with a commit that began after its time. An
// entry of another database had got its time earlier, but had reached the log later.
func TestEntryThatWasOvertakenIsNoWrongClock(t *testing.T) {
	r := newReplica(t)
	for n, ms := range []int{-53, 6, -11, 29} {
		r.Append(&pb.DatabaseChange{Index: uint64(n + 1), Time: epoch.Add(time.Duration(ms) * time.Millisecond).UnixNano()})
	}
	if got, err := r.EntryAt(t.Context(), epoch, 4, AllApps); got != 1 || err != nil {
		t.Errorf("got entry %d, %v", got, err)
	}
}

func TestClockThatOthersContradictDeletesNoChanges(t *testing.T) {
	r := newReplica(t)
	r.commit(13)
	r.cfg.Clock = clocktest.Ahead(time.Since(at(13)))
	r.Tidy(at(14).Add(Kept))
	r.wantReach(1)
}

// Thinning reads segments without the lock, so an erasure may delete one of them meanwhile.
func TestReplacementBringsNoErasedSegmentBack(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.commit(9)
	first := r.segments[0]
	raw, err := os.ReadFile(r.files()[0])
	if err == nil {
		err = r.Erase(t.Context(), []Erasure{{Until: at(8), Of: func(Key) bool { return true }}}, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	left := r.files()
	if err := r.replace([]*segment{first}, raw); !errors.Is(err, ErrHole) || !slices.Equal(r.files(), left) {
		t.Errorf("got %v and the files %q, want a hole and %q", err, r.files(), left)
	}
}

func TestReplacedSegmentsStayUntilTheNewNameIsSynced(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.commit(9)
	before := r.files()
	raw, err := os.ReadFile(before[0])
	if err != nil {
		t.Fatal(err)
	}
	disktest.Intercept(t, r.cfg.Dir, func(f *os.File) error {
		if f.Name() == r.cfg.Dir {
			return os.ErrClosed
		}
		return nil
	})
	if err := r.replace(slices.Clone(r.segments[:2]), raw); err == nil || !slices.Equal(r.files(), before) {
		t.Errorf("got %v and the files %q, want an error and %q", err, r.files(), before)
	}
}
