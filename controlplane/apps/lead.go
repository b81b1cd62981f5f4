package apps

import (
	"context"
	"sync"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Lead holds the parts that change apps during one term.
type Lead struct {
	*leadership.Term

	services  *Services
	recovery  *leadership.Recovery
	notary    *leadership.Notary
	placer    *instances.Placer
	modules   *modules.Keeper
	providers *providers.Keeper
	router    *routing.Router
	starter   *instances.Starter

	updater  *updater
	rollouts *rollouts
	restores *restoreKeeper

	previewTurns leadership.Turns // by app
}

// LeadConfig holds the other parts of the term that a [Lead] uses.
type LeadConfig struct {
	Recovery  *leadership.Recovery
	Notary    *leadership.Notary
	Placer    *instances.Placer
	Modules   *modules.Keeper
	Providers *providers.Keeper
	Router    *routing.Router
	Instances *instances.Parts
}

// NewLead creates the parts of a term.
func NewLead(s *Services, t *leadership.Term, cfg LeadConfig) *Lead {
	l := &Lead{
		Term: t, services: s, recovery: cfg.Recovery, notary: cfg.Notary, placer: cfg.Placer, modules: cfg.Modules,
		providers: cfg.Providers, router: cfg.Router, starter: cfg.Instances.Starter,
	}
	l.updater = &updater{
		term: t, cluster: s.Cluster, fsm: s.FSM, ledger: s.Ledger, updating: s.updating,
		apps: s.apps, notary: l.notary, providers: l.providers,
	}
	l.rollouts = &rollouts{
		term: t, nodes: s.Directory, cluster: s.Cluster, fsm: s.FSM, local: s.Local, ledger: s.Ledger, plans: t.Plans,
		usage: s.Usage, usages: s.Usages, updating: s.updating, log: s.Log, historyTime: s.cfg.HistoryTime, data: s.dataClient,
		secrets: s.secrets, apps: s.apps, notary: l.notary, recovery: l.recovery, router: l.router, placer: l.placer,
		starter: l.starter, stopper: cfg.Instances.Stopper, evictor: cfg.Instances.Evictor,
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
