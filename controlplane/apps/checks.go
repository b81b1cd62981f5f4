package apps

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// These checks refuse a release that can't succeed, before it touches an instance.

// complete checks the components of the next release, sorts them, and gives them the specs that
// their instances will have. given are the values of secrets that come with the release.
func (a *appService) complete(ctx context.Context, h release.History, next *pb.Release, given ...*pb.SetSecretRequest) error {
	fact.LinkCronJobs(next.GetComponents())
	if err := fact.ValidateApp(next.GetApp(), next.GetComponents()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if slices.ContainsFunc(next.GetComponents(), sharesDisk) { // a leader without the feature would stop all of them
		if err := feature.Copies.Require(a.services.FSM.Nodes()...); err != nil {
			return err
		}
	}
	if h.Paused() && next.GetRollbackTo() == 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s", PausedAdvice(h[0]))
	}
	// Earlier versions gave away the routes of stopped apps. The apps that took them may keep them.
	claimed := a.services.apps.claims(func(r *pb.Release) bool { return r.GetApp() != next.GetApp() }, h.Claims())
	own, routed := h.Components(next), append(a.services.Ledger.Routed(), claimed...)
	if err := a.services.apps.checkPreviewRelease(next); err != nil {
		return err
	}
	if previewOf(next) == "" { // the rules of a preview take the place of a token's
		if err := scope.Of(ctx).CheckRealRelease(a.services.FSM, next, h.Current(), routed); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(routed, func(i *pb.Instance) bool {
		app, component, _ := strings.Cut(i.GetSpec().GetName(), ".")
		return app == next.GetApp() && slices.Contains(own, component)
	})
	var all []*pb.Component
	var specs []*pb.InstanceSpec
	for _, c := range next.GetComponents() {
		spec := fact.WithDefaults(c.GetSpec())
		grants, err := a.services.cfg.Registry.Typed(spec.GetGrants())
		if err != nil { // the details let the command line find the place in the app file
			return rpc.Errorf(rpc.CodeOf(err), "component %s: %w", c.GetName(), err).
				With("component", c.GetName()).With("setting", "capability")
		}
		if err := routing.CheckClaims(others, spec); err != nil {
			return rpc.Errorf(rpc.CodeOf(err), "component %s: %w", c.GetName(), err)
		}
		spec.Grants = grants
		if next.GetRollbackTo() == 0 || spec.GetMemoryUnreserved() { // a rollback brings its reservations back
			spec.MemoryUnreserved = h.Unreserved(c, spec, a.services.apps.Records)
		}
		all = append(all, &pb.Component{Name: c.GetName(), Spec: spec, Count: c.GetCount()})
		specs = append(specs, spec)
	}
	if err := instances.CheckSecrets(a.services.apps.secretsWith(given), specs...); err != nil {
		return err
	}
	next.Steps = release.Steps(next)
	slices.SortFunc(all, func(a, b *pb.Component) int { return cmp.Compare(a.GetName(), b.GetName()) })
	next.Components = all
	return nil
}

func sharesDisk(c *pb.Component) bool {
	return c.GetCount() > 1 && fact.WritesAlone(fact.WithDefaults(c.GetSpec())) || fact.SharesDisk(c.GetSpec())
}

// checkStored returns an error if the cluster has deleted a module or files of an old release.
func (a *appService) checkStored(ctx context.Context, h release.History, old *pb.Release) error {
	kept, held := h.Stored(), sync.OnceValue(func() map[string]*pb.Module { return a.services.cfg.Inventory.Held(ctx) })
	for _, c := range old.GetComponents() {
		for _, hash := range fact.Stored(c.GetSpec()) {
			if kept[hash] == 0 && held()[hash] == nil {
				return rpc.Errorf(rpc.ModuleNotFound, "component %s of release %d needs %s, but only the modules and files of the "+
					"last %d releases are kept; deploy that version again", c.GetName(), old.GetNumber(), hash, release.KeptModules)
			}
		}
	}
	return nil
}

// fit returns an error if the nodes can't take the instances of a release.
func (ro *rollouts) fit(r *pb.Release) error {
	_, _, err := ro.try(r)
	return err
}

// try returns the nodes as they would be after a release.
func (ro *rollouts) try(r *pb.Release) (nodes []placement.Candidate, _ placement.Outcome, _ error) {
	ro.ledger.Look(func(now ledger.Now) { nodes = ro.placer.Candidates(now, nil) })
	outcome, err := placement.Fit(nodes, release.Goals(r), ro.apps.Records, ro.usages.Gauge(ro.ledger.Get))
	return nodes, outcome, err
}
