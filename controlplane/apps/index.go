package apps

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Index answers questions about apps from the metadata.
type Index struct {
	fsm    *raftfsm.FSM
	ledger *ledger.Ledger
	usage  *view.UsageReader
}

// NewIndex returns the index of a node.
func NewIndex(v *view.View) *Index { return &Index{fsm: v.FSM, ledger: v.Ledger, usage: v.Usage} }

// CheckRoutes is like routing.CheckClaims, but lets a release pass a route from one component to
// another. The old one serves it until it is stopped or replaced.
func (x *Index) CheckRoutes(routed []*pb.Instance, spec *pb.InstanceSpec) error {
	err := routing.CheckClaims(routed, spec)
	if err == nil && spec.GetApp() == "" { // releases were checked when they began
		return routing.CheckClaims(x.claims(release.Pauses, nil), spec)
	} else if err == nil {
		return nil
	}
	goals := release.Goals(x.releasing(spec.GetName()))
	return routing.CheckClaims(slices.DeleteFunc(slices.Clone(routed), func(i *pb.Instance) bool {
		return slices.ContainsFunc(goals, func(g rollout.Goal) bool {
			return g.ID == spec.GetUpdateId() && g.Name == i.GetSpec().GetName()
		})
	}), spec)
}

// claims returns the routes that the releases of some apps own, as records of their components. of
// chooses the apps by their newest releases. The routes of the specs in except are left out.
func (x *Index) claims(of func(newest *pb.Release) bool, except []*pb.InstanceSpec) (all []*pb.Instance) {
	excepted := map[string]bool{}
	for _, spec := range except {
		for _, r := range spec.GetHttp() {
			excepted[fact.RouteText(r)] = true
		}
	}
	for _, newest := range x.fsm.NewestReleases() {
		if !of(newest) {
			continue
		}
		h := release.History{newest}
		if h.Current() == nil {
			h = x.History(newest.GetApp())
		}
		for _, spec := range h.Claims() {
			routes := slices.DeleteFunc(slices.Clone(spec.GetHttp()), func(r *pb.HTTPRoute) bool { return excepted[fact.RouteText(r)] })
			all = append(all, &pb.Instance{Spec: &pb.InstanceSpec{App: newest.GetApp(), Name: spec.GetName(), Http: routes}})
		}
	}
	return all
}

// History returns the releases of an app, the newest first.
func (x *Index) History(app string) release.History { return x.fsm.Releases(app) }

// Records returns the records of the instances with a name.
func (x *Index) Records(name string) []*pb.Instance { return x.ledger.List(name, "") }

// Owner returns the app that has a component with this name of instances, or "".
func (x *Index) Owner(name string) string {
	if app, component, ok := strings.Cut(name, "."); ok && x.History(app).Has(component) {
		return app
	}
	return ""
}

// ReleaseOf returns the number of the release to which a new instance belongs.
func (x *Index) ReleaseOf(spec *pb.InstanceSpec) uint32 {
	if spec.GetApp() == "" {
		return 0
	}
	all := x.History(spec.GetApp())
	if r := all.Active(); r != nil && r.GetReleaseId() == spec.GetUpdateId() {
		return r.GetNumber()
	}
	return all.Current().GetNumber()
}

// releasing returns the release in progress that changes the instances with a name, or nil.
func (x *Index) releasing(name string) *pb.Release {
	app, component, _ := strings.Cut(name, ".")
	r := x.History(app).Active()
	if slices.ContainsFunc(r.GetChanges(), func(c *pb.Change) bool { return c.GetComponent() == component }) {
		return r
	}
	return nil
}

// starting returns the new instances of a release that don't run yet.
func (x *Index) starting(r *pb.Release) (all []*pb.Instance) {
	for _, g := range release.Goals(r) {
		all = append(all, rollout.Reach(g, x.Records(g.Name)).Starting...)
	}
	return all
}

// awaited returns the names of the old instances whose work a release waits for.
func (x *Index) awaited(r *pb.Release, awaits func(*pb.Instance) bool) (names []string) {
	for _, g := range release.Goals(r) {
		if g.Awaits = awaits; len(rollout.Reach(g, x.Records(g.Name)).Awaited) > 0 {
			names = append(names, g.Name)
		}
	}
	return names
}

// preparing returns one of the instances that its node is fetching, compiling or checking.
func (x *Index) preparing(ctx context.Context, starting []*pb.Instance) (*pb.Instance, *pb.Preparation) {
	ctx, cancel := context.WithTimeout(ctx, view.CallTimeout)
	defer cancel()
	for _, i := range starting {
		if _, preparation := x.usage.Now(ctx, i); preparation != nil {
			return i, preparation
		}
	}
	return nil, nil
}

// Stored returns the hashes of the modules and files that are kept for releases, each with one of
// these releases, such as "release 3 of shop".
func (x *Index) Stored() map[string]string {
	all := map[string]string{}
	for _, r := range x.fsm.AppRestores() {
		if r.GetRelease() == 0 || r.GetPhase() == pb.Restore_PHASE_ENDED {
			continue
		}
		if target, err := x.History(r.GetApp()).Target(r.GetRelease()); err == nil { // the resume reports an error
			for hash, number := range (release.History{target}).Stored() {
				all[hash] = fmt.Sprintf("release %d of %s", number, r.GetApp())
			}
		}
	}
	for _, newest := range x.fsm.NewestReleases() {
		for hash, number := range x.History(newest.GetApp()).Stored() {
			all[hash] = fmt.Sprintf("release %d of %s", number, newest.GetApp())
		}
	}
	return all
}
