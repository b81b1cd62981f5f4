package controlplane

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// source is a [Source] with the leadership that it comes from.
type source struct {
	Source

	lead *lead // nil without a leader
}

// source returns what this node bases the answer to a query on. Without a leader, that is an error
// unless the caller accepts a copy.
func (s *Server) source(ctx context.Context) (*source, error) {
	l, err := s.leading()
	if err == nil {
		return &source{Source{ledger: s.ledger, silent: s.vacancy.unheard(), over: l.ctx.Done()}, l}, nil
	}
	without, over := s.vacancy.leaderless()
	if !rpc.CopyAccepted(ctx) || without < electionMost {
		return nil, err
	}
	from := &source{Source: Source{ledger: s.ledger, silent: s.vacancy.unheard(), over: over}}
	if !s.votes() {
		from.ledger = s.survey(ctx, from.silent)
	}
	from.copy = &pb.Copy{NodeName: s.cfg.NodeName, LeaderlessFor: durationpb.New(without)}
	for _, n := range from.silent {
		from.copy.SilentNodes = append(from.copy.SilentNodes, n)
	}
	slices.SortFunc(from.copy.SilentNodes, func(a, b *pb.SilentNode) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return from, nil
}

// sourceOfApps is like source, in the form that the services of apps need.
func (s *Server) sourceOfApps(ctx context.Context) (*Source, *Lead, error) {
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
	id, err := s.nodeID(ref)
	if err == nil || f.copy == nil {
		return id, err
	}
	for _, m := range s.cluster.Members() {
		if ref == m.Name || ref == m.NodeID {
			return m.NodeID, nil
		}
	}
	return "", err
}

// recovering reports whether a new leader still lacks records.
func (f *source) recovering() bool { return f.lead != nil && f.lead.recovery.recovering() }

// missingFrom returns the names of nodes whose instances are not known for certain.
func (s *Server) missingFrom(f *source) (names []string) {
	if f.lead != nil {
		return f.lead.recovery.missing()
	}
	for _, n := range f.copy.GetSilentNodes() {
		names = append(names, n.GetName())
	}
	return names
}
