package controlplane

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func hasAutoTLS(n *pb.Node) bool {
	return !gone(n) && slices.Contains(n.GetCapabilities(), fact.AutoTLS)
}

// foundReplicasForAutoTLS creates the Raft group of the replicated keys as soon as a node wants
// certificates, which are stored there.
func (k *providerKeeper) foundReplicasForAutoTLS() {
	for k.term.ctx.Err() == nil && k.registry.replicas() == nil {
		changed := k.fsm.Changed()
		if slices.ContainsFunc(k.fsm.Nodes(), hasAutoTLS) {
			if err := k.registry.putGroup(k.term.ctx, raftfsm.SettingReplicas); err != nil {
				k.log.Debug("could not create the Raft group of the replicated keys yet; retrying", "err", err)
			}
			retry.Pause(k.term.ctx, providerAgain)
			continue
		}
		select {
		case <-changed:
			retry.Pause(k.term.ctx, burst)
		case <-k.term.ctx.Done():
		}
	}
}

// describeCertificates adds the certificates to routes.
func (s *Server) describeCertificates(routes []*pb.RouteStatus) {
	if s.cfg.Certificates == nil {
		return
	}
	for _, r := range routes {
		if !fact.IsInternal(r.GetRoute()) {
			r.Certificates = s.cfg.Certificates(r.GetRoute().GetHost())
		}
	}
}

// autoTLSWarnings names the voters that can't order certificates, although other nodes need them.
func (s *Server) autoTLSWarnings() []string {
	if !slices.ContainsFunc(s.fsm.Nodes(), hasAutoTLS) {
		return nil
	}
	var names []string
	for _, id := range s.cluster.Voters() {
		if n, ok := s.fsm.Node(id); ok && !gone(n) && !hasAutoTLS(n) {
			names = append(names, n.GetName())
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("certificates for HTTPS may not be obtained or renewed, because voters run without --ingress-acme: "+
		"set it on %s", strings.Join(names, ", "))}
}
