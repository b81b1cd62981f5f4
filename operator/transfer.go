package operator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// followWithin is how long the keys and the databases may take to get the metadata's new leader.
	followWithin = 10 * time.Second
	// followAgain is the delay between two attempts.
	followAgain = 100 * time.Millisecond
)

// moveGroups gives the other groups the leader of a response, and adds the results to it. Failures
// are only notes: people also transfer the metadata to repair a cluster whose data has no leader.
func (s *Service) moveGroups(ctx context.Context, req *pb.TransferLeadershipRequest, resp *pb.TransferLeadershipResponse) {
	within := followWithin
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline)/2) // the caller must get the notes
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	order := func(group string) *pb.HandOverGroupRequest {
		return &pb.HandOverGroupRequest{Group: group, ToId: resp.GetLeaderId(), Chosen: req.GetTo() != ""}
	}
	resp.Groups = []string{raftcopy.Metadata}
	if err := s.askHandOver(ctx, resp.GetLeaderId(), order(raftcopy.Metadata)); err != nil {
		s.cfg.Log.WarnContext(ctx, "could not tell the new leader that an operator has chosen it", "err", err)
	}
	if !req.GetAllGroups() {
		return
	}
	groups := []string{raftcopy.Keys, raftcopy.Databases}
	errs := make([]error, len(groups))
	var moves sync.WaitGroup
	for n, group := range groups {
		moves.Go(func() { errs[n] = s.moveGroup(ctx, order(group)) })
	}
	moves.Wait()
	for n, err := range errs {
		if err == nil {
			resp.Groups = append(resp.Groups, groups[n])
		} else if !errors.Is(err, errUnused) {
			resp.Notes = append(resp.Notes, fmt.Sprintf("node %s doesn't lead the %s: %v", resp.GetLeaderName(), groups[n], err))
		}
	}
}

var errUnused = errors.New("the cluster has never used the group")

// moveGroup asks the leader of a group to hand it over, until the new leader itself confirms.
func (s *Service) moveGroup(ctx context.Context, req *pb.HandOverGroupRequest) error {
	cause := errors.New("the election takes too long")
	for lasts := true; lasts; lasts = retry.Pause(ctx, followAgain) {
		leader, err := s.leaderKnownTo(ctx, req.GetToId(), req.GetGroup())
		if err == nil {
			err = s.askHandOver(ctx, leader, req)
		}
		switch {
		case err == nil && leader == req.GetToId():
			return nil
		case err == nil, ctx.Err() != nil:
		case errors.Is(err, errUnused), rpc.CodeOf(err) == rpc.InvalidRequest:
			return err
		default:
			cause = err
		}
	}
	return fmt.Errorf("%w; check wasmatrix status, and try again", cause)
}

// leaderKnownTo asks a voter who leads the keys or the databases. This node may have no copy.
func (s *Service) leaderKnownTo(ctx context.Context, nodeID, group string) (string, error) {
	st, err := s.ask(ctx, s.byID()[nodeID], &pb.ListRaftRequest{Local: true})
	if err != nil {
		return "", err
	}
	_, c := states{nodeID: st}.newest(group)
	if c.GetLeaderId() != "" {
		return c.GetLeaderId(), nil
	}
	if _, _, founded := s.fsm.Founding(groupSettings[group]); c == nil && !founded {
		return "", errUnused
	}
	return "", errors.New("it knows no leader of them")
}

func (s *Service) askHandOver(ctx context.Context, leader string, req *pb.HandOverGroupRequest) error {
	m := s.byID()[leader]
	_, err := s.client(leader, m.RPCAddr).HandOverGroup(ctx, req)
	if err == nil {
		return nil
	}
	return fmt.Errorf("ask their leader %s: %w", m.Name, rpc.FromError(err))
}

// HandOverGroup implements the RPC.
func (s *Service) HandOverGroup(ctx context.Context, req *pb.HandOverGroupRequest) (*pb.HandOverGroupResponse, error) {
	c := s.copies[req.GetGroup()]
	if c == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "unknown group %q: want metadata, keys or databases", req.GetGroup())
	}
	term := c.LeadsIn()
	switch {
	case term == 0:
		return nil, rpc.Errorf(rpc.NoLeader, "node %s does not lead the %s now", s.cfg.NodeName, req.GetGroup())
	case req.GetToId() != s.cfg.NodeID:
		return &pb.HandOverGroupResponse{}, handOverTo(ctx, c, req.GetToId())
	case req.GetChosen():
		c.MarkChosen(term)
	}
	return &pb.HandOverGroupResponse{}, nil
}

func handOverTo(ctx context.Context, c Copy, nodeID string) error {
	err := c.HandOverTo(ctx, nodeID)
	if errors.Is(err, raftcopy.ErrUnfit) {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return err
}
