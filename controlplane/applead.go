package controlplane

import (
	"context"
	"sync"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Lead holds the parts that change apps during one term.
type Lead struct {
	*term

	services  *Services
	recovery  *recovery
	notary    *notary
	placer    *placer
	modules   *moduleKeeper
	providers *providerKeeper
	router    *router
	starter   *starter

	updater  *updater
	rollouts *rollouts
	restores *restoreKeeper

	previewTurns turns // by app
}

// LeadConfig holds the other parts of the term that a [Lead] uses.
type LeadConfig struct {
	Recovery  *recovery
	Notary    *notary
	Placer    *placer
	Modules   *moduleKeeper
	Providers *providerKeeper
	Router    *router
	Instances *Parts
}

// newAppsLead creates the parts of a term.
func newAppsLead(s *Services, t *term, cfg LeadConfig) *Lead {
	l := &Lead{
		term: t, services: s, recovery: cfg.Recovery, notary: cfg.Notary, placer: cfg.Placer, modules: cfg.Modules,
		providers: cfg.Providers, router: cfg.Router, starter: cfg.Instances.starter,
	}
	l.updater = &updater{
		term: t, cluster: s.cluster, fsm: s.fsm, ledger: s.ledger, updating: s.updating,
		apps: s.apps, notary: l.notary, providers: l.providers,
	}
	l.rollouts = &rollouts{
		term: t, nodes: s.directory, cluster: s.cluster, fsm: s.fsm, local: s.local, ledger: s.ledger, plans: t.plans,
		usage: s.usage, usages: s.usages, updating: s.updating, log: s.log, historyTime: s.cfg.HistoryTime, data: s.dataClient,
		secrets: s.secrets, apps: s.apps, notary: l.notary, recovery: l.recovery, router: l.router, placer: l.placer,
		starter: l.starter, stopper: cfg.Instances.stopper, evictor: cfg.Instances.evictor,
		moreTasks: make(chan struct{}, 1), controls: map[string]*releaseControl{},
	}
	l.restores = &restoreKeeper{services: s, term: t, rollouts: l.rollouts}
	return l
}

// Run carries out the updates, releases and restores in the metadata, repairs apps, renews secrets
// and removes previews. It returns when the term has ended.
func (l *Lead) Run() {
	var g sync.WaitGroup
	g.Go(l.rollouts.noteCompleted)
	g.Go(func() { l.services.removePreviews(l) })
	g.Go(renewer{l.services, l}.run)
	g.Go(l.restores.run)
	g.Go(l.rollouts.run)
	g.Go(l.rollouts.followTasks)
	g.Go(l.rollouts.repair)
	g.Wait()
}

// Note records in the current releases of their apps what somebody does to live instances.
func (l *Lead) Note(ctx context.Context, changed []*pb.Instance, what func(*pb.Release, *pb.Instance)) error {
	return l.rollouts.note(ctx, changed, what)
}
