package controlplane

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// survey asks all agents that can be reached for their instances. A node without a vote has no
// copies, so it answers queries like that when no voter is left. Agents that don't answer are added
// to silent.
func (s *Server) survey(ctx context.Context, silent map[string]*pb.SilentNode) *ledger.Ledger {
	ctx, cancel := context.WithTimeout(ctx, askLeaderTimeout)
	defer cancel()
	seen := ledger.New(s.cfg.NodeID)
	var (
		g  errgroup.Group
		mu sync.Mutex // guards silent
	)
	g.SetLimit(view.SendAtOnce)
	for _, m := range s.Cluster.Members() {
		if !view.Reachable(m) {
			continue
		}
		g.Go(func() error {
			all, err := s.instancesOf(ctx, m)
			if err != nil {
				s.cfg.Log.DebugContext(ctx, "an agent did not list its instances; answering without them", "peer", m.Name, "err", err)
				mu.Lock()
				defer mu.Unlock()
				silent[m.NodeID] = s.Vacancy.Silence(m)
				return nil
			}
			seen.Heard(all...)
			return nil
		})
	}
	_ = g.Wait() // errors are logged
	return seen
}

// instancesOf returns the records of an agent.
func (s *Server) instancesOf(ctx context.Context, m cluster.Member) (all []*pb.Instance, err error) {
	agent := s.Agent(m)
	for page, err := range rpc.Messages(agent.ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{})) {
		if err != nil {
			return nil, err
		}
		all = append(all, page.GetInstances()...)
	}
	return all, nil
}
