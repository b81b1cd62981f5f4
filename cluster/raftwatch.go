package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// raftWatch passes changes of Raft on to gossip and the other loops, and paces Raft's heartbeats.
type raftWatch struct {
	cfg      Config
	fsm      *raftfsm.FSM
	metrics  *metrics
	changes  *changes
	news     chan struct{} // raised when there is something to announce
	id       *idKeeper
	seats    *seatKeeper
	overview *overview
	gossip   *gossip

	asked   chan struct{} // follow receives from it to show that it is running
	beats   chan bool     // from follow to beat: whether to send heartbeats
	beating bool          // the last value sent on beats; only follow uses it
}

// follow announces each change of the leader or the voters, and adjusts Raft's heartbeat
// timeouts. ticking is when gossip started.
func (w *raftWatch) follow(ctx context.Context, ticking time.Time) error {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		w.metrics.observed(o)
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.PeerObservation:
			return true
		}
		return false
	})
	var watched *raft.Raft
	defer func() { watched.DeregisterObserver(observer) }()
	// Observations are dropped when the channel is full, and a follower's configuration changes
	// without one. A periodic check catches both.
	look := newMetronome(ticking, time.Second)
	defer look.stop()
	var before string
	for {
		if now := w.seats.raft(); now != watched {
			if watched != nil {
				watched.DeregisterObserver(observer)
			}
			now.RegisterObserver(observer)
			watched = now
		}
		w.keepPace()
		now := fmt.Sprint(w.overview.leadership(), w.seats.configuredVoters(), w.seats.standbys(), w.gossip.brokenLinks())
		if now != before {
			before = now
			w.announce()
		}
		if id := w.fsm.ClusterID(); id != "" {
			w.id.learn(id)
		}
		w.id.keep()
		select {
		case <-seen:
		case <-w.news:
			before = "" // announce
		case <-w.fsm.Changed():
		case <-w.asked:
		case <-look.C:
			look.next()
		case <-ctx.Done():
			return nil
		}
	}
}

// keepPace adjusts the heartbeats to this node's role.
func (w *raftWatch) keepPace() {
	leads := w.seats.raft().State() == raft.Leader
	if beats := leads && w.seats.othersVote(); beats != w.beating {
		w.beating = beats
		select {
		case <-w.beats: // drop a value that beat has not received yet
		default:
		}
		w.beats <- beats
	}
	w.seats.current().copy.KeepPace()
}

// announce wakes those who wait on Changed, and publishes this node's metadata through gossip if it
// has changed. All other nodes have to process what one publishes.
func (w *raftWatch) announce() {
	w.changes.wake()
	if err := w.gossip.tellDifferences(); err != nil {
		w.cfg.Log.Debug("gossip has not announced this node's new state yet", "err", err)
	}
}

// beat sends heartbeats to all followers at the same instant while this node leads. Raft itself
// would send each follower its own at random times, and an idle process pays for each wakeup.
func (w *raftWatch) beat(ctx context.Context, ticking time.Time) error {
	tick := newMetronome(ticking, w.cfg.timing().beat)
	defer tick.stop()
	tick.stop() // until this node leads
	for {
		select {
		case <-tick.C:
			w.seats.raft().VerifyLeader() // sends a heartbeat; the result doesn't matter
			tick.next()
		case leads := <-w.beats:
			if tick.stop(); leads {
				tick.next()
			}
		case <-ctx.Done():
			return nil
		}
	}
}
