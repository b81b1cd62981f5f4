package controlplane

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/apps"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/nodes"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lead is one term of leadership, with its parts.
type lead struct {
	*leadership.Term
	*instances.Parts

	recovery  *leadership.Recovery
	notary    *leadership.Notary
	placer    *instances.Placer
	modules   *modules.Keeper
	router    *routing.Router
	providers *providers.Keeper
	losses    *nodes.LossWatch
	registrar *nodes.Registrar
	members   *nodes.MemberWatch
	apps      *apps.Lead

	regranting leadership.Turns // by instance id
}

// newLead creates the parts of a leadership. Each uses only the parts before it.
func (s *Server) newLead(ctx context.Context, number uint64, began time.Time) *lead {
	v := s.View
	t := leadership.NewTerm(ctx, v, s.checks, &pb.Fence{Term: number, LeaderId: s.cfg.NodeID, LeaderAddr: s.cfg.RPCAddr}, began)
	l := &lead{Term: t}
	l.recovery = leadership.NewRecovery(v, t, s.cfg.RecoveryWindow)
	l.notary = leadership.NewNotary(v, t, l.recovery)
	l.members = nodes.NewMemberWatch(v, t)
	l.placer = instances.NewPlacer(v, l.recovery, l.notary,
		instances.PlacerConfig{ObjectHosts: s.cfg.ObjectHosts, DataLeader: s.cfg.DataLeader})
	l.modules = modules.NewKeeper(v, t, l.recovery, s.inventory, modules.Config{
		Interval: s.cfg.ModuleRound, LossGrace: &s.lossGrace, Candidates: l.placer.Candidates,
	})
	l.router = routing.NewRouter(v, t, l.recovery, l.notary)
	l.providers = providers.NewKeeper(v, t, s.registry, s.cfg.Version)
	l.Parts = instances.New(v, t, instances.Config{
		Recovery: l.recovery, Notary: l.notary, Placer: l.placer, Modules: l.modules, Providers: l.providers, Router: l.router,
		Apps: s.apps, SpareNodes: s.cfg.SpareNodes, FlushDNS: s.cfg.FlushDNS, Tracer: s.cfg.Tracer,
	})
	l.losses = nodes.NewLossWatch(v, t, l.recovery, l.modules, &s.lossGrace)
	l.registrar = nodes.NewRegistrar(v, t, l.recovery, l.losses, l.router, s.apps.MadeUpFor)
	l.apps = apps.NewLead(s.services, t, apps.LeadConfig{
		Recovery: l.recovery, Notary: l.notary, Placer: l.placer, Modules: l.modules, Providers: l.providers, Router: l.router,
		Instances: l.Parts,
	})
	return l
}
