package operator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// farLook is how often a node checks its distance from the other voters.
	farLook = 15 * time.Second
	// farMargin is by how much a leader's round trip must exceed twice that of another voter.
	farMargin = 10 * time.Millisecond
	// farRest is the least time between two transfers of a group by one node. Each one interrupts
	// transactions and objects.
	farRest = time.Hour
	// farAgain is the delay after a transfer that failed. It may have held up writes for seconds.
	farAgain = 10 * time.Minute
)

// farWatch hands over the groups that this node leads, if another voter is much nearer to a
// majority.
type farWatch struct {
	copies   map[string]Copy // by group
	distance func() (cluster.Distance, bool)
	// voters returns the states of the other voters, or nil unless all of them answer.
	voters func(context.Context) []*pb.RaftState
	log    *slog.Logger

	chosen sync.Map // by group: the term for which an operator has made this node the leader
}

func (w *farWatch) run(ctx context.Context) {
	for notBefore := map[string]time.Time{}; retry.Pause(ctx, farLook); {
		own, known := w.distance()
		if !known || own.Least < farMargin {
			continue
		}
		heirs := sync.OnceValue(func() []*pb.RaftState { return nearer(own, w.voters(ctx)) })
		for group, c := range w.copies {
			chosen, _ := w.chosen.Load(group)
			if term := c.LeadsIn(); term != 0 && chosen != term && time.Now().After(notBefore[group]) {
				notBefore[group] = time.Now().Add(w.handOver(ctx, group, own, heirs()))
			}
		}
	}
}

// nearer returns the voters that would lead much better, the best first. It compares their usual
// round trips with this node's best ones. So neither load nor a change of all links moves a leader.
func nearer(own cluster.Distance, voters []*pb.RaftState) []*pb.RaftState {
	usual := func(st *pb.RaftState) time.Duration { return st.GetMajorityRoundTrip().AsDuration() }
	voters = slices.DeleteFunc(slices.Clone(voters), func(st *pb.RaftState) bool {
		return st.GetMajorityRoundTrip() == nil || own.Least < 2*usual(st)+farMargin
	})
	slices.SortFunc(voters, func(a, b *pb.RaftState) int { return cmp.Compare(usual(a), usual(b)) })
	return voters
}

// handOver gives a group to the first voter that may lead it. It returns how long the group must
// be left alone.
func (w *farWatch) handOver(ctx context.Context, group string, own cluster.Distance, heirs []*pb.RaftState) time.Duration {
	for _, heir := range heirs {
		err := w.copies[group].HandOver(ctx, heir.GetNodeId())
		if errors.Is(err, raftcopy.ErrUnfit) || errors.Is(err, raftcopy.ErrNoHeir) {
			continue
		}
		log := w.log.With("group", "the "+group, "peer", heir.GetNodeName(),
			"round_trip", own.Usual, "peer_round_trip", heir.GetMajorityRoundTrip().AsDuration())
		if err != nil {
			log.WarnContext(ctx, "this node is far from the other voters, but could not hand over its leadership; retrying", "err", err)
			return farAgain
		}
		log.InfoContext(ctx, "this node is far from the other voters, and has handed over its leadership")
		return farRest
	}
	return 0
}

// otherVoters returns the states of the other voters, or nil unless all of them answer. It also
// returns nil during a faulty link, which matters more than the distance.
func (s *Service) otherVoters(ctx context.Context) (all []*pb.RaftState) {
	if len(s.cluster.BrokenLinks())+len(s.cluster.SlowLinks()) > 0 {
		return nil
	}
	states, _ := s.askAll(ctx, slices.DeleteFunc(s.cluster.Members(), func(m cluster.Member) bool { return !m.Voter }))
	for _, id := range s.cluster.Voters() {
		if states[id] == nil {
			return nil
		}
		if id != s.cfg.NodeID {
			all = append(all, states[id])
		}
	}
	return all
}
