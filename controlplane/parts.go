package controlplane

import (
	"context"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lead is one term of leadership, with its parts.
type lead struct {
	*term
	*Parts

	recovery  *recovery
	notary    *notary
	placer    *placer
	modules   *moduleKeeper
	router    *router
	providers *providerKeeper
	losses    *lossWatch
	registrar *registrar
	members   *memberWatch
	apps      *Lead

	regranting turns // by instance id
}

// newLead creates the parts of a leadership. Each gets only what it uses, and of the other
// parts only those before it.
func (s *Server) newLead(ctx context.Context, number uint64, began time.Time) *lead {
	v := s.View
	t := newTerm(ctx, v, s.checks, &pb.Fence{Term: number, LeaderId: s.cfg.NodeID, LeaderAddr: s.cfg.RPCAddr}, began)
	l := &lead{term: t}
	l.recovery = newRecovery(v, t, s.cfg.RecoveryWindow)
	l.notary = newNotary(v, t, l.recovery)
	l.members = newMemberWatch(v, t)
	l.placer = newPlacer(v, l.recovery, l.notary, placerConfig{ObjectHosts: s.cfg.ObjectHosts, DataLeader: s.cfg.DataLeader})
	l.modules = newModuleKeeper(v, t, l.recovery, s.inventory, moduleConfig{
		Interval: s.cfg.ModuleRound, LossGrace: &s.lossGrace, Candidates: l.placer.candidates,
	})
	l.router = newRouter(v, t, l.recovery, l.notary)
	l.providers = newProviderKeeper(v, t, s.registry, s.cfg.Version)
	l.Parts = newParts(v, t, instancesConfig{
		Recovery: l.recovery, Notary: l.notary, Placer: l.placer, Modules: l.modules, Providers: l.providers, Router: l.router,
		Apps: s.apps, SpareNodes: s.cfg.SpareNodes, FlushDNS: s.cfg.FlushDNS, Tracer: s.cfg.Tracer,
	})
	l.losses = newLossWatch(v, t, l.recovery, l.modules, &s.lossGrace)
	l.registrar = newRegistrar(v, t, l.recovery, l.losses, l.router, s.apps.madeUpFor)
	l.apps = newAppsLead(s.services, t, LeadConfig{
		Recovery: l.recovery, Notary: l.notary, Placer: l.placer, Modules: l.modules, Providers: l.providers, Router: l.router,
		Instances: l.Parts,
	})
	return l
}
