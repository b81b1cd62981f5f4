package raftcopy

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func guardIn(t *testing.T, dir string) *Guard {
	t.Helper()
	g, err := New(Config{
		MarkPath: filepath.Join(dir, "mark"), QuarantineDir: filepath.Join(dir, "damaged"), Log: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	return g
}

func TestCopyThatIsBehindItsMarkKeepsItsTermAndDoesNotVote(t *testing.T) {
	for _, c := range []struct {
		index, term uint64 // of the mark; the copy has entry 1 and term 5
		want        error
	}{{1, 5, nil}, {2, 4, raftlink.ErrAbstains}, {1, 6, raftlink.ErrAbstains}} {
		g, store := guardIn(t, t.TempDir()), raft.NewInmemStore()
		must(t, errors.Join(store.StoreLog(&raft.Log{Index: 1}), store.SetUint64(keyTerm, 5)))
		must(t, g.change(raftlink.Founding{}, func(m *Mark) { m.Index, m.Term = c.index, c.term }))
		must(t, g.compare(raftlink.Founding{}, "log", store, raft.NewInmemSnapshotStore()))
		term, err := store.GetUint64(keyTerm)
		must(t, err)
		ballot, err := newVotes(store, g)
		must(t, err)
		err = ballot.SetUint64(keyVoteTerm, term)
		if !errors.Is(err, c.want) || term != max(c.term, 5) {
			t.Errorf("%+v: the term is %d, and a vote gives %v", c, term, err)
		}
	}
}

func TestCopyWithAGapDoesNotStart(t *testing.T) {
	store := raft.NewInmemStore()
	must(t, store.StoreLog(&raft.Log{Index: 2}))
	if err := guardIn(t, t.TempDir()).compare(raftlink.Founding{}, "log", store, raft.NewInmemSnapshotStore()); !damage.Is(err) {
		t.Errorf("a log without its first entry gives %v", err)
	}
}

func TestCopyStaysAsideAfterAPowerFailure(t *testing.T) {
	dir, left := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "log"), nil, 0o600))
	disk := disktest.New(t, dir)
	must(t, guardIn(t, dir).Quarantine(raftlink.Founding{}, errors.New("it is damaged"), filepath.Join(dir, "log")))
	disk.AfterPowerFailure(left, 0)
	_, old := os.Stat(filepath.Join(left, "log"))
	_, aside := os.Stat(filepath.Join(left, "damaged", "log"))
	if g := guardIn(t, left); old == nil || aside != nil || !g.Abstains() {
		t.Errorf("the old path gives %v, the new one %v, and the mark is %+v", old, aside, g.Mark())
	}
}

func TestChangedMarkDoesNotLetAnEmptyCopyVote(t *testing.T) {
	dir := t.TempDir()
	g := guardIn(t, dir)
	must(t, g.Founded(raftlink.Founding{}, "log", nil))
	raw, err := os.ReadFile(g.cfg.MarkPath)
	must(t, err)
	must(t, os.WriteFile(g.cfg.MarkPath, bytes.Replace(raw, []byte(`"index":1`), []byte(`"index":0`), 1), 0o600))
	g = guardIn(t, dir)
	must(t, g.compare(raftlink.Founding{}, "log", raft.NewInmemStore(), raft.NewInmemSnapshotStore()))
	if !g.Abstains() {
		t.Errorf("the mark is %+v", g.Mark())
	}
}

// The mark named only the founder for up to five seconds after others had become voters. If the
// founder lost its copy then, it advised `operator recover`, which gives up the others' writes.
func TestFounderThatLosesItsCopyKnowsOfANewVoter(t *testing.T) {
	a, b := pair(t, stateless{})
	a.record(t.Context())
	promote(t, a, b)

	restarted := guardIn(t, filepath.Dir(a.guard.cfg.MarkPath))
	restarted.cfg.NodeID = "a"
	must(t, restarted.compare(raftlink.Founding{}, "log", raft.NewInmemStore(), raft.NewInmemSnapshotStore()))
	if found := restarted.Damage.Open(); len(found) != 1 || found[0].State != damage.Found {
		t.Errorf("the damage is %+v, and the mark is %+v", found, restarted.Mark())
	}
}
