package raftcopy

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

const (
	// markEvery is how often the mark follows the log. Each change costs two syncs.
	markEvery = 5 * time.Second
	// markSoon applies after a change of the leader or the members, which means a new term or new
	// voters.
	markSoon = 500 * time.Millisecond
)

// keepMark records how far the log is. A node outside of the group has no leader, and needs no
// timer.
func (s *Seat) keepMark(ctx context.Context) {
	changed := s.observe(func(data any) bool {
		switch data.(type) {
		case raft.LeaderObservation, raft.PeerObservation:
			return true
		}
		return false
	})
	defer s.record(ctx)
	for due := time.After(markSoon); ; {
		select {
		case <-changed:
			due = time.After(markSoon)
		case <-due:
			s.record(ctx)
			if due = nil; s.leader() != "" {
				due = time.After(markEvery)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *Seat) record(ctx context.Context) {
	err := s.guard.change(s.Founding, func(m *Mark) {
		if m.Abstains || s.Raft.LastIndex() == 0 {
			return
		}
		m.Term, m.Index = s.Raft.CurrentTerm(), max(m.Index, s.Raft.CommitIndex(), 1)
		m.Voters = slices.Sorted(slices.Values(raftlink.Voters(s.Raft)))
	})
	if err != nil { // the log's own writes report a bad disk
		s.guard.cfg.Log.DebugContext(ctx, "could not write the mark of a copy; retrying", "err", err)
	}
}

// recordOtherVoters updates a mark that names this node as the only voter, before a configuration
// with other voters takes effect. If such a mark lagged behind, a node that loses its copy would
// report that nobody else has one.
func (s *Seat) recordOtherVoters(configuration *raft.Log) {
	if !slices.Equal(s.guard.Mark().Voters, []string{s.guard.cfg.NodeID}) {
		return
	}
	voters := raftlink.VotersIn(raft.DecodeConfiguration(configuration.Data))
	slices.Sort(voters)
	err := s.guard.change(s.Founding, func(m *Mark) { m.Voters = voters })
	if err != nil {
		s.guard.cfg.Log.Debug("could not write the mark of a copy; retrying", "err", err)
	}
}

// observe returns a channel that has a value after Raft has made such an observation. The observer
// ends with its Raft.
func (s *Seat) observe(wanted func(data any) bool) <-chan raft.Observation {
	seen := make(chan raft.Observation, 1)
	s.Raft.RegisterObserver(raft.NewObserver(seen, false, func(o *raft.Observation) bool { return wanted(o.Data) }))
	return seen
}

// greet writes to the log when a follower has returned. Heartbeats don't carry the log's end, so
// the follower of an idle group would get nothing for up to ten seconds.
func (s *Seat) greet(ctx context.Context) {
	returned := s.observe(func(data any) bool { _, is := data.(raft.ResumedHeartbeatObservation); return is })
	for {
		select {
		case <-returned:
		case <-ctx.Done():
			return
		}
		for range 2 { // the first one may only find out that the old connection is broken
			if raftlink.Wait(ctx, s.Raft.Barrier(s.guard.cfg.AskTimeout), s.done) != nil {
				break // the next leader writes an entry anyway
			}
		}
	}
}

// leader returns the leader that Raft names. Unlike [Seat.Leader], it changes only with an
// observation.
func (s *Seat) leader() string {
	_, id := s.Raft.LeaderWithID()
	return string(id)
}

// lastEntry returns the index and the term of the newest entry.
func (s *Seat) lastEntry() (index, term uint64) {
	stats := s.Raft.Stats()
	number := func(key string) uint64 {
		n, _ := strconv.ParseUint(stats[key], 10, 64) // 0 if it is missing
		return n
	}
	return max(number("last_log_index"), number("last_snapshot_index")), max(number("last_log_term"), number("last_snapshot_term"))
}

// Ask returns another member's standing.
func (s *Seat) Ask(nodeID string) (raftlink.Standing, error) {
	return s.Gate.Ask(s.Founding, string(raftlink.Address(nodeID, s.Addr(nodeID))), s.guard.cfg.AskTimeout)
}

// askVoters returns the standings of the other voters that answer, by node id.
func (s *Seat) askVoters() map[string]raftlink.Standing {
	var (
		mu    sync.Mutex // guards all
		all   = map[string]raftlink.Standing{}
		asked sync.WaitGroup
	)
	for _, id := range raftlink.Voters(s.Raft) {
		if id == s.guard.cfg.NodeID {
			continue
		}
		asked.Go(func() {
			if they, err := s.Ask(id); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[id] = they
			}
		})
	}
	asked.Wait()
	return all
}
