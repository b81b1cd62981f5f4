package controlplane

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/apps"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// source is a [Source] with the leadership that it comes from.
type source struct {
	view.Source

	lead *lead // nil without a leader
}

// source returns what this node bases the answer to a query on. Without a leader, that is an error
// unless the caller accepts a copy.
func (s *Server) source(ctx context.Context) (*source, error) {
	l, err := s.leading()
	if err == nil {
		return &source{view.Source{Ledger: s.Ledger, Silent: s.Vacancy.Unheard(), Over: l.Ctx.Done()}, l}, nil
	}
	without, over := s.Vacancy.Leaderless()
	if !rpc.CopyAccepted(ctx) || without < view.ElectionMost {
		return nil, err
	}
	from := &source{Source: view.Source{Ledger: s.Ledger, Silent: s.Vacancy.Unheard(), Over: over}}
	if !s.Votes() {
		from.Ledger = s.survey(ctx, from.Silent)
	}
	from.Copy = &pb.Copy{NodeName: s.cfg.NodeName, LeaderlessFor: durationpb.New(without)}
	for _, n := range from.Silent {
		from.Copy.SilentNodes = append(from.Copy.SilentNodes, n)
	}
	slices.SortFunc(from.Copy.SilentNodes, func(a, b *pb.SilentNode) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return from, nil
}

// sourceOfApps is like source, in the form that the services of apps need.
func (s *Server) sourceOfApps(ctx context.Context) (*view.Source, *apps.Lead, error) {
	from, err := s.source(ctx)
	if err != nil {
		return nil, nil, err
	}
	if from.lead == nil {
		return &from.Source, nil, nil
	}
	return &from.Source, from.lead.apps, nil
}

// nodeIDFrom returns the id of the node with this name or id. Without a vote, this node has no
// metadata, but it knows the others from gossip.
func (s *Server) nodeIDFrom(f *source, ref string) (string, error) {
	id, err := s.NodeID(ref)
	if err == nil || f.Copy == nil {
		return id, err
	}
	for _, m := range s.Cluster.Members() {
		if ref == m.Name || ref == m.NodeID {
			return m.NodeID, nil
		}
	}
	return "", err
}

// recovering reports whether a new leader still lacks records.
func (f *source) recovering() bool { return f.lead != nil && f.lead.recovery.Recovering() }

// missingFrom returns the names of nodes whose instances are not known for certain.
func (s *Server) missingFrom(f *source) (names []string) {
	if f.lead != nil {
		return f.lead.recovery.Missing()
	}
	for _, n := range f.Copy.GetSilentNodes() {
		names = append(names, n.GetName())
	}
	return names
}
