package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// These checks refuse a release that can't succeed, before it touches an instance.

// complete checks the components of the next release, sorts them, and gives them the specs that
// their instances will have.
func (a *appService) complete(h release.History, next *pb.Release) error {
	if err := fact.ValidateApp(next.GetApp(), next.GetComponents()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	own := h.Components(next)
	others := slices.DeleteFunc(a.server.ledger.Routed(), func(i *pb.Instance) bool {
		app, component, _ := strings.Cut(i.GetSpec().GetName(), ".")
		return app == next.GetApp() && slices.Contains(own, component)
	})
	var all []*pb.Component
	for _, c := range next.GetComponents() {
		spec := fact.WithDefaults(c.GetSpec())
		grants, err := a.server.registry.typed(spec.GetGrants())
		if err := cmp.Or(err, checkClaims(others, spec), a.server.checkSecrets(spec)); err != nil {
			return rpc.Errorf(rpc.CodeOf(err), "component %s: %w", c.GetName(), err)
		}
		spec.Grants = grants
		all = append(all, &pb.Component{Name: c.GetName(), Spec: spec, Count: c.GetCount()})
	}
	slices.SortFunc(all, func(a, b *pb.Component) int { return cmp.Compare(a.GetName(), b.GetName()) })
	next.Components = all
	return nil
}

// checkStored returns an error if the cluster has deleted a module or files of an old release.
func (a *appService) checkStored(ctx context.Context, h release.History, old *pb.Release) error {
	kept, held := h.Stored(), sync.OnceValue(func() holdings { return a.server.inventory.askHoldings(ctx, listModules) })
	for _, c := range old.GetComponents() {
		for _, hash := range fact.Stored(c.GetSpec()) {
			if kept[hash] == 0 && held().modules[hash] == nil {
				return rpc.Errorf(rpc.ModuleNotFound, "component %s of release %d needs %s, but only the modules and files of the "+
					"last %d releases are kept; deploy that version again", c.GetName(), old.GetNumber(), hash, release.KeptModules)
			}
		}
	}
	return nil
}

// fit returns an error if the nodes can't take the instances of a release.
func (a *appService) fit(l *lead, r *pb.Release) error {
	var nodes []candidate
	a.server.ledger.Look(func(now ledger.Now) { nodes = l.placer.candidates(now, &pb.InstanceSpec{}) })
	return fitGoals(nodes, release.Goals(r), a.server.apps.records)
}

// fitGoals places the instances of goals on the nodes, which it changes. Like the releaser, it
// stops surplus instances to make room, and those that are replaced only after the new ones run.
func fitGoals(nodes []candidate, goals []rollout.Goal, records release.Records) error {
	var starts []rollout.Start
	live := map[string]*pb.Instance{}
	for _, g := range goals {
		named := slices.Clone(records(g.Name))
		step := rollout.Reach(g, named)
		first := step.First
		if len(first) > 0 {
			named = slices.DeleteFunc(named, func(i *pb.Instance) bool { return slices.Contains(first, i) })
			step = rollout.Reach(g, named)
		}
		for _, i := range slices.Concat(first, step.Surplus) {
			vacate(nodes, i)
		}
		for _, i := range named {
			live[i.GetInstanceId()] = i
		}
		starts = append(starts, step.Starts...)
	}
	slices.SortStableFunc(starts, func(a, b rollout.Start) int { return len(b.Spec.GetReplaces()) - len(a.Spec.GetReplaces()) })
	for _, start := range starts {
		chosen, err := place(nodes, start.Spec, 1)
		if err != nil {
			return fmt.Errorf("%s does not fit: %w", start.Spec.GetName(), err)
		}
		n := &nodes[slices.IndexFunc(nodes, func(c candidate) bool { return c.NodeID == chosen[0].ID })]
		n.Instances++
		n.Memory += fact.ReservedMemory(start.Spec)
		n.CPU += uint64(start.Spec.GetCpuMillicores())
		for _, id := range start.Spec.GetReplaces() {
			vacate(nodes, live[id])
		}
	}
	return nil
}

// vacate frees what an instance reserves on its node.
func vacate(nodes []candidate, i *pb.Instance) {
	if at := slices.IndexFunc(nodes, func(c candidate) bool { return c.NodeID == i.GetNodeId() }); at >= 0 {
		n := &nodes[at]
		n.Instances--
		n.Memory -= min(n.Memory, fact.ReservedMemory(i.GetSpec()))
		n.CPU -= min(n.CPU, uint64(i.GetSpec().GetCpuMillicores()))
	}
}
