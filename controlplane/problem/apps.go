package problem

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// manyFail is the share of a route's requests that may fail. The Prometheus alert
// WasmatrixRequestsFail uses the same.
const manyFail = 0.05

// These mark the texts about a component that has no instance, and about one that has too few.
const noInstances, fewInstances = "No instance of ", " has only "

// appOf returns the app after which a component, a database, a bucket or a queue would be named.
func appOf(name string) string { return name[:strings.IndexAny(name+".", "./")] }

// OfRoutes returns the routes whose requests fail, except for those of apps in maintenance.
func OfRoutes(routes []api.Route, apps []api.App) (all List) {
	for _, r := range routes {
		failed, text := share(r.Requests.ErrorsPerSecond, r.Requests.CallsPerSecond), r.Host+r.Path
		if failed > manyFail && !slices.ContainsFunc(apps, func(a api.App) bool { return a.Name == appOf(r.Name) && a.Maintenance }) {
			all.Add(Warning, Route, text, "/routes?route="+url.QueryEscape(text),
				"%.0f%% of the requests for %s failed in the last minute: see `wasmatrix logs --errors %s`",
				100*failed, text, r.Name).App = appOf(r.Name)
		}
	}
	return all
}

// OfCertificates returns the hosts whose certificates could not be obtained or renewed.
func OfCertificates(routes []api.Route) (all List) {
	for _, c := range api.CertificatesOf(routes) {
		app := onlyAppAt(c.Host, routes)
		switch {
		case c.Error == "":
		case c.State == "valid":
			all.Add(Warning, Certificate, c.Host, "/routes", "The certificate of %s could not be renewed. %s", c.Host, c.Error).App = app
		default:
			all.Add(Critical, Certificate, c.Host, "/routes", "%s has no valid certificate. %s", c.Host, c.Error).App = app
		}
	}
	return all
}

// onlyAppAt returns the app that has all routes of a host, or "".
func onlyAppAt(host string, routes []api.Route) (app string) {
	for _, r := range routes {
		if r.Host != host {
			continue
		}
		if app != "" && app != appOf(r.Name) {
			return ""
		}
		app = appOf(r.Name)
	}
	return app
}

// isChanging reports whether a release or a restore is stopping or starting an app's instances.
func isChanging(a api.App) bool {
	r := a.Newest()
	return r.State == "running" || r.State == "undoing" || r.Cause == "pause" && r.State != "failed"
}

// OfApps returns the apps that lack instances, are in maintenance, or whose release has failed.
func OfApps(apps []api.App) (all List) {
	for _, a := range apps {
		add := func(level, subject, format string, args ...any) {
			all.Add(level, App, subject, "/apps/"+url.PathEscape(a.Name), format, args...).App = a.Name
		}
		if a.Maintenance {
			add(Note, a.Name+" maintenance", "%s is in maintenance", a.Name)
		}
		switch r := a.Newest(); {
		case isChanging(a):
			continue
		case len(r.NotUndone) > 0:
			add(Critical, a.Name, "Release %d of %s failed and was undone, except for %s: deploy it again",
				r.Number, a.Name, strings.Join(r.NotUndone, ", "))
		case r.State == "failed":
			add(Note, a.Name, "Release %d of %s failed and was undone", r.Number, a.Name)
		}
		for _, c := range a.Components {
			const advice = "see `wasmatrix logs %[1]s`, and deploy it again"
			switch why, failed := a.FailedTasks()[c.Name]; {
			case failed:
				add(Warning, c.InstanceName, "The task %s has failed (%.200s): "+advice, c.InstanceName, why)
			case a.Release == 0, c.Running >= c.Count, c.Completed:
			case c.Running == 0:
				add(Critical, c.InstanceName, noInstances+"%s runs: "+advice, c.InstanceName)
			default:
				add(Warning, c.InstanceName, "%s"+fewInstances+"%d of %d instances: "+advice, c.InstanceName, c.Running, c.Count)
			}
		}
	}
	return all
}

// restoreTakes is how long a restore may keep its app stopped without a warning.
const restoreTakes = 15 * time.Minute

// OfRestores returns the restores and clones that run. Most are only notes.
func OfRestores(restores []*pb.Restore, now time.Time) (all List) {
	const cancel = "end it with `wasmatrix app cancel %[1]s`"
	for _, r := range restores {
		add := func(level, format string, args ...any) {
			all.Add(level, App, r.GetApp()+" restore", "/apps/"+url.PathEscape(cmp.Or(r.GetSource(), r.GetApp())), format, args...).
				App = r.GetApp()
		}
		switch clone := r.GetSource() != ""; {
		case r.GetPhase() == pb.Restore_PHASE_ENDED:
		case r.GetStuck() != "" && clone:
			add(Warning, "The clone %s is stuck: %.300s. Fix that, or "+cancel, r.GetApp(), r.GetStuck())
		case r.GetStuck() != "":
			add(Critical, "The restore of %s is stuck: %.300s. Fix that, or "+cancel, r.GetApp(), r.GetStuck())
		case clone:
			add(Note, "%s is cloning %s", r.GetStartedBy(), r.GetApp())
		case now.Sub(r.GetStartedAt().AsTime()) > restoreTakes:
			add(Warning, "The restore of %s has kept the app stopped for more than %.0f minutes: ask %s, or "+cancel,
				r.GetApp(), restoreTakes.Minutes(), r.GetStartedBy())
		default:
			add(Note, "%s is restoring %s", r.GetStartedBy(), r.GetApp())
		}
	}
	return all
}
