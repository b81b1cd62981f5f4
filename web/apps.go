package web

import (
	"context"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// fewApps is the number of apps on the overview.
const fewApps = 12

// app is an app with the requests for its routes.
type app struct {
	api.App

	Routes           []api.Route
	Requests, Errors float64 // per second
	Running, Count   uint32  // instances
}

// describeApp picks an app's routes from all. It is pure.
func describeApp(one api.App, routes []api.Route) app {
	a := app{App: one}
	for _, c := range one.Components {
		if a.Running, a.Count = a.Running+c.Running, a.Count+c.Count; c.Completed {
			a.Count -= c.Count - c.Running
		}
		for _, r := range routesOf(c.InstanceName, c.HTTP, routes) {
			a.Routes = append(a.Routes, r)
			a.Requests, a.Errors = a.Requests+r.Requests.CallsPerSecond, a.Errors+r.Requests.ErrorsPerSecond
		}
	}
	return a
}

// State returns how the app is doing, in one word.
func (a app) State() string {
	a.Releases = api.FoldRestores(a.Releases)
	switch newest := a.Newest(); {
	case newest.State == "running" || newest.State == "undoing":
		return newest.Word()
	case a.Release == 0:
		return "failed"
	case a.Maintenance:
		return "maintenance"
	case len(problem.OfRoutes(a.Routes, nil)) > 0:
		return "failing"
	case len(a.FailedTasks()) > 0:
		return "task-failed"
	case slices.ContainsFunc(a.Components, func(c api.Component) bool { return c.Running < c.Count && !c.Completed }):
		return "incomplete"
	}
	return "running"
}

// Failures returns the latest failed requests.
func (a app) Failures() []failedRequest {
	all := failuresOf(a.Routes, "")
	return all[:min(len(all), fewRows)]
}

// Apps returns the app with a name, or all. It doesn't ask for their safety.
func (m *moment) Apps(name string) ([]api.App, error) {
	return m.apps.get(name, func() ([]api.App, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		all, _, err := m.s.listApps(ctx, &pb.ListAppsRequest{Name: name})
		return all, m.s.explain(err)
	})
}

func (s *Server) listApps(ctx context.Context, req *pb.ListAppsRequest) ([]api.App, *pb.Copy, error) {
	resp, err := s.cfg.Apps.ListApps(ctx, req)
	all := make([]api.App, 0, len(resp.GetApps()))
	for _, one := range resp.GetApps() {
		all = append(all, api.FromApp(one))
	}
	return all, resp.GetCopy(), err
}

// App returns the app with a name.
func (m *moment) App(name string) (app, error) {
	found, err := m.Apps(name)
	if err != nil {
		return app{}, err
	}
	if len(found) == 0 {
		return app{}, rpc.Errorf(rpc.AppNotFound, "there is no app %q", name)
	}
	routes, err := m.Routes()
	return describeApp(found[0], routes), err
}

// appList is one page of apps.
type appList struct {
	pages

	Apps []app
	More int // how many the overview leaves out
}

func loadApps(m *moment, q question) (appList, error) {
	all, err := m.Apps("")
	if err != nil {
		return appList{}, err
	}
	routes, err := m.Routes()
	list := appList{pages: q.pages(len(all))}
	all = all[min(list.First()-1, len(all)):][:list.Shown]
	if q.view.name == "overview" && len(all) > fewApps {
		all, list.More = all[:fewApps], list.Total-fewApps
	}
	for _, one := range all {
		list.Apps = append(list.Apps, describeApp(one, routes))
	}
	return list, err
}

func loadApp(m *moment, q question) (app, error) { return m.App(q.ref) }

// loadSafety returns nil if the app doesn't exist, which another piece says.
func loadSafety(m *moment, q question) (*api.Safety, error) {
	return m.safety.get(q.ref, func() (*api.Safety, error) {
		ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
		defer cancel()
		found, _, err := m.s.listApps(ctx, &pb.ListAppsRequest{Name: q.ref, Safety: true})
		if len(found) == 0 {
			return nil, m.s.explain(err)
		}
		return &found[0].Safety, nil
	})
}

// appInstances is the first page of an app's live instances.
type appInstances struct {
	list

	App string
}

func loadAppInstances(m *moment, q question) (appInstances, error) {
	if _, err := m.App(q.ref); err != nil {
		return appInstances{}, err
	}
	found, err := m.Instances(q.path, &pb.ListInstancesRequest{App: q.ref, Sort: pb.InstanceSort_INSTANCE_SORT_NAME, Limit: perPage})
	return appInstances{found, q.ref}, err
}

// apps serves all apps as JSON.
func (s *Server) apps(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	all, copied, err := s.listApps(ctx, &pb.ListAppsRequest{Safety: true})
	if err != nil {
		s.fail(w, r, err)
		return
	}
	noteCopy(w, copied)
	writeJSON(w, http.StatusOK, all)
}
