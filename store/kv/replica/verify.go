package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// verify implements [raftgroup.Kind.Verify].
func (g *Group) verify(ctx context.Context, s *seat, pace damage.Pace) error {
	if snapshots, ok := s.Snapshots.(watchedSnapshots); ok { // the group can't see through the wrapper
		if err := snapshots.verify(ctx, pace); err != nil {
			return err
		}
	}
	err := s.State.view(func(w *working) error { return w.verify(ctx, pace) })
	switch {
	case errors.Is(err, errBroken):
		return nil // the store is being rebuilt, and the list of damaged parts says why
	case err != nil:
		return fmt.Errorf("read the keys: %w", err)
	}
	if err := g.compare(ctx, s); err != nil {
		return err
	}
	return g.keeper(s).Verify(ctx, pace.Read)
}

// verify reads all snapshots.
func (s watchedSnapshots) verify(ctx context.Context, pace damage.Pace) error {
	store, ok := s.SnapshotStore.(interface {
		Verify(context.Context, damage.Pace) error
	})
	if !ok {
		return fmt.Errorf("a %T can't verify its snapshots", s.SnapshotStore)
	}
	return store.Verify(ctx, pace)
}

// verify reads all blocks.
func (w *working) verify(ctx context.Context, pace damage.Pace) error {
	all := w.freeze()
	defer all.release()
	unpaced := 0
	return all.read(func(content []byte) (err error) {
		if unpaced += len(content); unpaced >= 1<<20 {
			err, unpaced = pace.Read(ctx, unpaced), 0
		}
		return err
	})
}

// compare returns a [*damage.Error] if most voters agree on another digest than this node's. The
// leader counts like any other voter. If copies differ without a majority, nobody knows which is
// right, and compare returns another error.
func (g *Group) compare(ctx context.Context, s *seat) error {
	var voters []string
	for _, m := range s.Raft.GetConfiguration().Configuration().Servers {
		if m.Suffrage == raft.Voter {
			voters = append(voters, string(m.ID))
		}
	}
	// Replicas apply the log at different times, but remember their recent digests. One that lags
	// far behind must not keep the others from comparing theirs, so the newest index is tried first.
	newest := g.marksOf(ctx, s, voters, math.MaxUint64)
	indexes := []uint64{s.State.digests.at(math.MaxUint64).index}
	for _, m := range newest {
		indexes = append(indexes, m.index)
	}
	slices.Sort(indexes)
	var undecided error
	for _, index := range slices.Backward(slices.Compact(indexes)) {
		votes := map[mark]int{}
		for _, m := range g.marksOf(ctx, s, slices.Collect(maps.Keys(newest)), index) {
			if m.index == index {
				votes[m]++
			}
		}
		own := s.State.digests.at(index)
		if own.index != index {
			continue
		}
		for m, n := range votes {
			switch most := n > len(voters)/2; {
			case most && m == own:
				return nil
			case most:
				return damage.Errorf(g.dir, "at entry %d, its keys differ from those of %d of %d voters", index, n, len(voters))
			case m != own:
				undecided = fmt.Errorf("at entry %d, the keys of two voters differ, and no majority agrees on a copy", index)
			}
		}
	}
	return cmp.Or(ctx.Err(), undecided)
}

// askTimeout is how long a voter may take to tell its digest. The digests cover a longer time.
const askTimeout = 3 * time.Second

// askDigest begins the request for a digest. The index follows, and the response is a mark.
const askDigest = 'd'

// marksOf returns the result of [digests.at] for each node that has one.
func (g *Group) marksOf(ctx context.Context, s *seat, nodeIDs []string, index uint64) map[string]mark {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request := binary.BigEndian.AppendUint64([]byte{askDigest}, index)
	responses := make([][]byte, len(nodeIDs))
	var calls sync.WaitGroup
	for n, id := range nodeIDs {
		if id == g.nodeID {
			responses[n] = tellDigest(s, request)
			continue
		}
		calls.Go(func() { responses[n], _ = g.Call(ctx, s, id, request) }) // a silent node has no vote
	}
	calls.Wait()
	marks := map[string]mark{}
	for n, r := range responses {
		if len(r) == 16 {
			marks[nodeIDs[n]] = mark{binary.BigEndian.Uint64(r), binary.BigEndian.Uint64(r[8:])}
		}
	}
	return marks
}

// tellDigest answers the request for a digest.
func tellDigest(s *seat, request []byte) []byte {
	if len(request) != 1+8 || request[0] != askDigest {
		return nil
	}
	m := s.State.digests.at(binary.BigEndian.Uint64(request[1:]))
	if m.index == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, m.index), m.digest)
}
