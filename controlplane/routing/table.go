package routing

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Table returns the HTTP routes of those instances that run or have run.
func Table(d *view.Directory, routed []*pb.Instance) []*pb.Route {
	apps := map[string]string{} // by the name of instances
	for _, i := range routed {
		apps[i.GetSpec().GetName()] = cmp.Or(i.GetSpec().GetApp(), apps[i.GetSpec().GetName()])
	}
	all := routesOf(routed, func(nodeID string) cluster.Member {
		m, _ := d.Member(nodeID)
		return m
	})
	for _, r := range all {
		r.Maintenance = InMaintenance(d.FSM, apps[r.GetName()])
	}
	return withPausedRoutes(all, d.FSM.NewestReleases())
}

// withReleasedRoutes adds the missing routes of the apps' current releases, without targets. Their
// instances may be on a node that hasn't answered yet, and clients don't retry after a 404.
func withReleasedRoutes(d *view.Directory, all []*pb.Route) []*pb.Route {
	var expected []*pb.Instance
	for _, newest := range d.FSM.NewestReleases() {
		for _, c := range release.History(d.FSM.Releases(newest.GetApp())).Current().GetComponents() {
			if c.GetCount() > 0 {
				moving := &pb.Instance{Spec: c.GetSpec(), Status: pb.InstanceStatus_INSTANCE_STATUS_RESTARTING, Generation: 2}
				expected = append(expected, moving)
			}
		}
	}
	for _, r := range Table(d, expected) {
		if !slices.ContainsFunc(all, func(other *pb.Route) bool { return proto.Equal(other.GetRoute(), r.GetRoute()) }) {
			all = append(all, r)
		}
	}
	return all
}

// withPausedRoutes keeps the routes of paused apps, so that their clients are told to come back,
// and don't reach other apps.
func withPausedRoutes(all []*pb.Route, newest []*pb.Release) []*pb.Route {
	for _, r := range newest {
		if !release.Pauses(r) && (r.GetCause() != release.Resume || !release.InProgress(r)) {
			continue
		}
		for _, c := range r.GetChanges() {
			for _, route := range c.GetSpecBefore().GetHttp() {
				if !slices.ContainsFunc(all, func(other *pb.Route) bool { return proto.Equal(other.GetRoute(), route) }) {
					all = append(all, &pb.Route{
						Route: route, Name: c.GetSpecBefore().GetName(), App: r.GetApp(), Maintenance: true,
						Secrets: len(c.GetSpecBefore().GetSecrets()) > 0, Preview: c.GetSpecBefore().GetPreviewOf() != "",
					})
				}
			}
		}
	}
	return all
}

// InMaintenance reports whether a user has put an app into maintenance.
func InMaintenance(fsm *raftfsm.FSM, app string) bool {
	return fsm.Setting(raftfsm.SettingMaintenance(app)) != ""
}

// routesOf derives the HTTP routes from records, sorted by host and path. If several names claim a
// route, which may happen during a partition, the oldest one keeps it. A replaced instance keeps
// its requests while the node of the new one is not alive. An instance that is restarting or moving
// keeps its route, so that clients are told to try again.
func routesOf(records []*pb.Instance, member func(nodeID string) cluster.Member) []*pb.Route {
	replaced := map[string]bool{}
	runs := func(i *pb.Instance) bool { return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING }
	records = slices.DeleteFunc(records, func(i *pb.Instance) bool {
		hasRun := i.GetStartedAt() != nil || i.GetGeneration() > 1
		return !runs(i) && (!hasRun || !fact.Live(i.GetStatus()))
	})
	for _, i := range records {
		if !runs(i) {
			continue
		}
		for _, id := range i.GetSpec().GetReplaces() {
			replaced[id] = replaced[id] || member(i.GetNodeId()).State == "alive"
		}
	}
	slices.SortFunc(records, func(a, b *pb.Instance) int {
		return cmp.Or(a.GetCreatedAt().AsTime().Compare(b.GetCreatedAt().AsTime()),
			strings.Compare(a.GetInstanceId(), b.GetInstanceId()))
	})
	newest := map[string]*pb.InstanceSpec{} // of static files, by name and route
	for _, i := range records {
		if runs(i) && i.GetSpec().GetStatic() && !replaced[i.GetInstanceId()] && member(i.GetNodeId()).State == "alive" {
			for _, r := range i.GetSpec().GetHttp() {
				newest[i.GetSpec().GetName()+" "+fact.RouteText(r)] = i.GetSpec()
			}
		}
	}
	byText := map[string]*pb.Route{}
	for _, i := range records {
		if replaced[i.GetInstanceId()] {
			continue
		}
		for _, r := range i.GetSpec().GetHttp() {
			route := byText[fact.RouteText(r)]
			if route == nil {
				route = &pb.Route{Route: r, Name: i.GetSpec().GetName(), App: i.GetSpec().GetApp()}
				byText[fact.RouteText(r)] = route
			}
			route.Process = route.GetProcess() || i.GetSpec().GetProcess()
			route.Secrets = route.GetSecrets() || len(i.GetSpec().GetSecrets()) > 0
			route.Password = route.GetPassword() || i.GetSpec().GetBasicAuth() != ""
			route.MaxBodyBytes = max(route.GetMaxBodyBytes(), i.GetSpec().GetHttpMaxBodyBytes())
			route.Redirects, route.Preview = i.GetSpec().GetRedirect() != "", i.GetSpec().GetPreviewOf() != ""
			// New static files also have the scripts of old pages, but old ones lack those of new pages.
			outdated := slices.Contains(newest[route.GetName()+" "+fact.RouteText(r)].GetEarlierFiles(), i.GetSpec().GetModuleHash())
			if runs(i) && route.GetName() == i.GetSpec().GetName() && !outdated {
				route.Headers, route.RateLimit = i.GetSpec().GetHeaders(), i.GetSpec().GetRateLimit()
				route.Targets = append(route.Targets, &pb.RouteTarget{
					InstanceId: i.GetInstanceId(), NodeId: i.GetNodeId(), RpcAddr: member(i.GetNodeId()).RPCAddr,
					Release: i.GetSpec().GetRelease(),
				})
			}
		}
	}
	all := make([]*pb.Route, 0, len(byText))
	for _, route := range byText {
		all = append(all, route)
	}
	slices.SortFunc(all, func(a, b *pb.Route) int {
		return cmp.Or(strings.Compare(a.GetRoute().GetHost(), b.GetRoute().GetHost()),
			strings.Compare(a.GetRoute().GetPath(), b.GetRoute().GetPath()))
	})
	return all
}

// CheckClaims returns an error if live instances already serve one of the spec's routes with
// another name. Unless the spec belongs to an update, they must also have the same module.
func CheckClaims(records []*pb.Instance, spec *pb.InstanceSpec) error {
	for _, i := range records {
		for _, r := range i.GetSpec().GetHttp() {
			taken := slices.ContainsFunc(spec.GetHttp(), func(mine *pb.HTTPRoute) bool { return proto.Equal(mine, r) })
			name := i.GetSpec().GetName()
			switch {
			case !taken:
			case name != spec.GetName() && i.GetSpec().GetApp() != "":
				return rpc.Errorf(rpc.InvalidRequest, "route %s belongs to %q: choose another host or path, such as app.example.com/, "+
					"or first deploy the app %s without this route", fact.RouteText(r), name, i.GetSpec().GetApp())
			case name != spec.GetName():
				return rpc.Errorf(rpc.InvalidRequest, "route %s belongs to %q: choose another route, or run `wasmatrix stop %s` first",
					fact.RouteText(r), name, name)
			case i.GetSpec().GetModuleHash() != spec.GetModuleHash() && len(spec.GetReplaces()) == 0 && spec.GetUpdateId() == "":
				if fact.TraitsOf(spec).Files {
					return rpc.Errorf(rpc.InvalidRequest, "%q already serves route %s: to replace its files, run "+
						"`wasmatrix update --static DIR %s`", name, fact.RouteText(r), name)
				}
				return rpc.Errorf(rpc.InvalidRequest, "%q already serves route %s with another module: to replace it, run "+
					"`wasmatrix update %s MODULE`", name, fact.RouteText(r), name)
			}
		}
	}
	return nil
}
