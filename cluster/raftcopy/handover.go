package raftcopy

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// ErrNoHeir is returned if no other voter could lead.
var ErrNoHeir = errors.New("no other voter with a current copy answers")

// ErrUnfit is wrapped by the error of a transfer to a voter that would not keep the leadership.
var ErrUnfit = errors.New("the node must not lead")

// mostBehind is how many entries a member that keeps up may lack.
const mostBehind = 512

func keepsUp(theirs raftlink.Standing, ours uint64) bool {
	return theirs.LastIndex > 0 && theirs.LastIndex+mostBehind >= ours
}

// handovers holds what a seat knows about its own leadership.
type handovers struct {
	turn chan struct{} // has a token during a handover
	look chan struct{} // raised when the leader has got a flaw

	chosenIn   atomic.Uint64 // the term for which an operator has made this node the leader
	replacedIn atomic.Uint64 // the term in which it must make way for a change of the voters
	damaged    atomic.Bool   // its copy is replaced as soon as it doesn't lead
}

// keepBestLeader hands the leadership over whenever package succession finds a better leader. No
// other loop starts a transfer. A follower needs no timer.
func (s *Seat) keepBestLeader(ctx context.Context) {
	roleChanged := s.observe(func(data any) bool { _, is := data.(raft.RaftState); return is })
	var pace succession.Pace
	for {
		var look <-chan time.Time
		if s.Raft.State() == raft.Leader {
			look = time.After(succession.LookEvery)
		}
		select {
		case <-roleChanged:
			pace.Look(succession.Stays, time.Now())
			continue
		case <-look:
		case <-s.handovers.look:
		case <-ctx.Done():
			return
		}
		s.handOverIfDue(ctx, &pace)
	}
}

func (s *Seat) handOverIfDue(ctx context.Context, pace *succession.Pace) {
	view := s.view()
	s.transport.StepDownIf(func(id string) bool { return view.Voters[id].NoHandshake }) // a transfer needs new connections
	_, why := view.Heirs()
	if !pace.Look(why, time.Now()) {
		return
	}
	heir, err := s.handOver(ctx, view)
	if heir == "" {
		return
	}
	pace.Tried(why, time.Now())
	log := s.guard.cfg.Log.With("peer_id", heir, "reason", view.Explain(heir))
	if err == nil {
		log.InfoContext(ctx, "this node has handed over its leadership")
	} else if ctx.Err() == nil && s.Leads() {
		log.WarnContext(ctx, "this node should not lead, but could not hand over its leadership; retrying", "err", err)
	}
}

// view describes the voters, as if this node led.
func (s *Seat) view() *succession.View {
	self, term := s.guard.cfg.NodeID, s.Raft.CurrentTerm()
	view := &succession.View{Leader: self, Voters: map[string]succession.Voter{}}
	for _, id := range raftlink.Voters(s.Raft) {
		view.Voters[id] = succession.Voter{}
	}
	if s.Judge != nil && len(view.Voters) > 1 {
		s.Judge(view)
	}
	switch {
	case s.guard.resigned.Load():
		view.Mark(self, succession.Gone)
	case s.handovers.damaged.Load():
		view.Mark(self, succession.Damaged)
	case s.handovers.replacedIn.Load() == term:
		view.Mark(self, succession.Replaced)
	case s.handovers.chosenIn.Load() == term:
		view.LeastDistance = 0
	}
	return view
}

// MakeWay sets whether this leader must hand over, so that the next one can remove it from the
// voters. That holds until the next election.
func (s *Seat) MakeWay(must bool) {
	term := uint64(0)
	if must {
		term = s.Raft.CurrentTerm()
	}
	if s.handovers.replacedIn.Swap(term) < term {
		wake.Up(s.handovers.look)
	}
}

// MarkChosen records that an operator has made this node the leader of a term. Its distance doesn't
// count in that term.
func (s *Seat) MarkChosen(term uint64) { s.handovers.chosenIn.Store(term) }

// Resign makes this node hand the leadership over whenever it is elected.
func (g *Guard) Resign() { g.resigned.Store(true) }

// HandOver makes the best of the other voters the leader, also if that one is worse than this node.
func (s *Seat) HandOver(ctx context.Context) error {
	view := s.view()
	view.Mark(view.Leader, succession.Gone)
	_, err := s.handOver(ctx, view)
	return err
}

// HandOverTo makes another voter the leader, unless that one has a flaw, and would hand the
// leadership on.
func (s *Seat) HandOverTo(ctx context.Context, nodeID string) error {
	view := s.view()
	heir := view.Voters[nodeID]
	if heir.Flaw != succession.None {
		return fmt.Errorf("%w: %s", ErrUnfit, heir.Flaw)
	}
	view.Voters = map[string]succession.Voter{nodeID: heir}
	view.Mark(view.Leader, succession.Gone)
	_, err := s.handOver(ctx, view)
	return err
}

// handOver tries the heirs that have current copies, and returns the last one that it has tried.
// Raft itself may choose an absent voter, and refuses all writes until it has given up on that one.
func (s *Seat) handOver(ctx context.Context, view *succession.View) (heir string, err error) {
	select {
	case s.handovers.turn <- struct{}{}:
		defer func() { <-s.handovers.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if !s.Leads() {
		return "", raft.ErrNotLeader
	}
	ours, others := s.Raft.LastIndex(), s.askVoters()
	for id, voter := range view.Voters {
		voter.LastIndex = others[id].LastIndex
		view.Voters[id] = voter
	}
	heirs, _ := view.Heirs()
	err = ErrNoHeir
	for _, id := range heirs {
		if !keepsUp(others[id], ours) {
			continue
		}
		if s.BeforeHandOver != nil {
			s.BeforeHandOver(ctx)
		}
		heir, err = id, s.Wait(ctx, futureFunc(func() error { return s.transferTo(id) }))
		if err == nil || ctx.Err() != nil || !s.Leads() {
			break
		}
	}
	return heir, err
}

// transferTo empties the queue first, because a slow disk would use up the time that Raft allows
// for a transfer.
func (s *Seat) transferTo(nodeID string) error {
	s.overlapped.transfers.Add(1)
	defer s.overlapped.transfers.Add(-1)
	if err := s.overlapped.flush(); err != nil {
		return err
	}
	transfer := s.Raft.LeadershipTransferToServer(raft.ServerID(nodeID), raftlink.Address(nodeID, s.Addr(nodeID)))
	return raftlink.Wait(context.Background(), transfer, s.done)
}

type futureFunc func() error

func (f futureFunc) Error() error { return f() }
