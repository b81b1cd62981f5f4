package problem

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// manyFail is the share of a route's requests that may fail. The Prometheus alert
// WasmatrixRequestsFail uses the same.
const manyFail = 0.05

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
		switch {
		case c.Error == "":
		case c.State == "valid":
			all.Add(Warning, Certificate, c.Host, "/routes", "The certificate of %s could not be renewed. %s", c.Host, c.Error)
		default:
			all.Add(Critical, Certificate, c.Host, "/routes", "%s has no valid certificate. %s", c.Host, c.Error)
		}
	}
	return all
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
		case r.State == "running", r.State == "undoing", r.Cause == "pause":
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
				add(Critical, c.InstanceName, "No instance of %s runs: "+advice, c.InstanceName)
			default:
				add(Warning, c.InstanceName, "%s has only %d of %d instances: "+advice, c.InstanceName, c.Running, c.Count)
			}
		}
	}
	return all
}

// OfInstances returns the schedules whose last run has failed, and counts the failed instances. It
// leaves out those of apps that have had a successful release since.
func OfInstances(status api.Status, records []*pb.Instance, apps []api.App) (all List) {
	superseded, failed := map[string]uint32{}, map[string]*pb.Instance{}
	for _, i := range records {
		if fact.Live(i.GetStatus()) && i.GetScheduledRuns().GetLastResult() == pb.RunResult_RUN_RESULT_FAILED {
			failed[cmp.Or(i.GetSpec().GetName(), i.GetInstanceId())] = i
		} else if i.GetFinishedAt() != nil && !fact.Live(i.GetStatus()) && isSuperseded(i, apps) {
			superseded[api.StatusName(i.GetStatus())]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		i := failed[name]
		all.Add(Warning, Schedule, name, "/instances/"+i.GetInstanceId(),
			"The last run of %s has failed (%.200s): see `wasmatrix logs --run last %[1]s`, and repeat it with `wasmatrix trigger %[1]s`",
			name, i.GetScheduledRuns().GetLastError()).App = i.GetSpec().GetApp()
	}
	count := func(level, state, one, many string) {
		n := int(status.Instances[state]) - int(superseded[state])
		if n == 1 {
			many = one
		}
		if n > 0 {
			all.Add(level, Instance, state, "/instances?status="+state, "%d %s: see `wasmatrix ps --all`", n, many)
		}
	}
	count(Critical, "unknown", "instance is on a node that can't be reached", "instances are on nodes that can't be reached")
	count(Critical, "lost", "instance was lost with its node", "instances were lost with their nodes")
	count(Critical, "crashed", "instance crashed and won't be restarted", "instances crashed and won't be restarted")
	count(Warning, "restarting", "instance is waiting to restart", "instances are waiting to restart")
	return all
}

// StillFailed returns the earlier problems of schedules whose next run has not ended yet.
func StillFailed(earlier List, records []*pb.Instance) (all List) {
	for _, p := range earlier {
		if p.GetKind() == Schedule && slices.ContainsFunc(records, func(i *pb.Instance) bool {
			return i.GetScheduledRuns().GetLastResult() == pb.RunResult_RUN_RESULT_RUNNING && fact.Live(i.GetStatus()) &&
				strings.HasSuffix(p.GetLink(), i.GetInstanceId())
		}) {
			all = append(all, proto.CloneOf(p))
		}
	}
	return all
}

// isSuperseded reports whether an instance ended before the current release of its app began.
func isSuperseded(i *pb.Instance, apps []api.App) bool {
	return slices.ContainsFunc(apps, func(a api.App) bool {
		return a.Name == i.GetSpec().GetApp() && a.Current() != nil && a.Current().StartedAt != nil &&
			i.GetFinishedAt().AsTime().Before(*a.Current().StartedAt)
	})
}
