package raftcopy

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// writesPerTransfer is how many writes to the log take as long as a transfer of the leadership.
	// The heir stores the last entries and its term, and then the leader stores that term.
	writesPerTransfer = 7
	// measuredFor is how long the time of a write counts. An idle group has no newer ones.
	measuredFor = 30 * time.Second
)

// KeepPace sets Raft's timeouts for this node's role. A follower waits for the heartbeat timeout
// before it stands for election, and a leader only derives its heartbeat interval from it. The
// election timeout ends a candidate's round, and a leader's transfer.
func (s *Seat) KeepPace() {
	if leader := s.leader(); leader != "" && !s.isSick(leader) {
		s.bar.foundLeader()
	}
	s.configuring.Lock()
	defer s.configuring.Unlock()
	old := s.Raft.ReloadableConfig()
	rc := old
	rc.HeartbeatTimeout, rc.ElectionTimeout = s.Timing.Heartbeat, s.Timing.Election
	switch {
	case s.Raft.State() == raft.Leader:
		transfer := min(writesPerTransfer*s.writes.typical(), 2*s.Timing.DiskHang)
		rc.HeartbeatTimeout, rc.ElectionTimeout = s.Timing.LeaderPace, max(s.Timing.LeaderPace, s.Timing.Election, transfer)
	case s.stands() && s.round.isOpen():
		rc.ElectionTimeout = max(openRoundTimeout, s.Timing.Election)
	}
	if rc == old {
		return
	}
	var err error
	if s.Raft.State() == raft.Candidate { // it restarts its timer only when the heartbeat timeout falls
		longer := rc
		longer.HeartbeatTimeout++
		longer.ElectionTimeout++
		err = s.Raft.ReloadConfig(longer)
	}
	if err = errors.Join(err, s.Raft.ReloadConfig(rc)); err != nil {
		s.Log.Error("could not change raft's timeouts; it keeps the old ones", "err", err)
	}
}

// writeTimes holds how long the latest writes to the store have taken.
type writeTimes struct {
	mu     sync.Mutex // guards latest
	latest [3]measurement
}

type measurement struct {
	took time.Duration
	at   time.Time
}

func (w *writeTimes) add(took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	copy(w.latest[1:], w.latest[:])
	w.latest[0] = measurement{took, time.Now()}
}

// typical returns the shortest time, since one large or late write says nothing about the disk. It
// returns 0 if too few are current.
func (w *writeTimes) typical() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	least := w.latest[0].took
	for _, m := range w.latest {
		if time.Since(m.at) > measuredFor {
			return 0
		}
		least = min(least, m.took)
	}
	return least
}
