package agent

import (
	"context"
	"strconv"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// maxTermStep is how much an order may raise the term without the voters' confirmation. An
	// election raises it by one or a few. A new quorum raises it by a billion.
	maxTermStep = 100
	// confirmTimeout limits how long the voters may take to confirm a term.
	confirmTimeout = time.Second
)

// Obey returns an error if an order is not from the current leader.
func (a *Agent) Obey(ctx context.Context, f *pb.Fence) error { return a.obey(ctx, f, nil) }

// obey runs do under the agent's lock, unless the order's fence is outdated or made up. It takes
// note of a new leader. do may be nil.
func (a *Agent) obey(ctx context.Context, f *pb.Fence, do func() error) error {
	if err := a.confirmTerm(ctx, f.GetTerm()); err != nil {
		return err
	}
	if f != nil && a.cfg.Foreign != nil && a.cfg.Foreign(f) {
		return rpc.Errorf(rpc.CommunicationFailure, "node %s doesn't know the leader %s, which may belong to another cluster",
			a.cfg.NodeName, f.GetLeaderId())
	}
	a.mu.Lock()
	newer, err := a.fenceLocked(f)
	if err == nil && do != nil {
		err = do()
	}
	a.mu.Unlock()
	if newer != nil && a.cfg.OnLeader != nil {
		a.cfg.OnLeader(newer.NodeID, newer.Addr, newer.Term)
	}
	return err
}

// confirmTerm returns an error if a term is much higher than the known one and most voters have not
// reached it. The agent would keep such a term and reject all later orders.
func (a *Agent) confirmTerm(ctx context.Context, term uint64) error {
	known := a.Term()
	if term <= known || term-known <= maxTermStep {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	voters := a.voters.Voters()
	reached := make(chan bool, len(voters))
	for _, v := range voters {
		go func() { reached <- a.hasReached(ctx, v, term) }()
	}
	confirmed := 0
	for range voters {
		if <-reached {
			confirmed++
		}
		if 2*confirmed > len(voters) {
			return nil
		}
	}
	return rpc.Errorf(rpc.StaleLeader,
		"the order has term %d, but node %s has only seen term %d, and only %d of %d voters confirm the new one; try again",
		term, a.cfg.NodeName, known, confirmed, len(voters))
}

// hasReached reports whether a voter is in the given term or a later one.
func (a *Agent) hasReached(ctx context.Context, v Voter, term uint64) bool {
	conn := a.peers.Conn(v.NodeID, v.Addr)
	resp, err := pb.NewControlPlaneServiceClient(conn).CheckTerm(ctx, &pb.CheckTermRequest{})
	return err == nil && resp.GetTerm() >= term
}

// fenceLocked rejects an order whose term is lower than the highest seen. It returns the leader if
// the order is the first from it.
func (a *Agent) fenceLocked(f *pb.Fence) (newer *Leader, err error) {
	if f == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the order has no fence")
	}
	if f.GetTerm() < a.term {
		return nil, rpc.Errorf(rpc.StaleLeader, "the order has term %d, but node %s has already seen term %d",
			f.GetTerm(), a.cfg.NodeName, a.term).
			With("term_got", strconv.FormatUint(f.GetTerm(), 10)).With("term_seen", strconv.FormatUint(a.term, 10))
	}
	a.raiseEpochLocked(f.GetNodeEpoch())
	if f.GetTerm() == a.term && a.leader.NodeID != "" {
		return nil, nil
	}
	a.term = f.GetTerm()
	a.recorder.noteNumber(metaTerm, a.term)
	a.leader = Leader{NodeID: f.GetLeaderId(), Addr: f.GetLeaderAddr(), Term: f.GetTerm()}
	newest := a.leader
	return &newest, nil
}
