package problem

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// failedStates has the level and the words for one instance and for several, by their status.
var failedStates = map[string]struct{ level, one, many string }{
	"unknown":    {Critical, "instance is on a node that can't be reached", "instances are on nodes that can't be reached"},
	"lost":       {Critical, "instance was lost with its node", "instances were lost with their nodes"},
	"crashed":    {Critical, "instance crashed and won't be restarted", "instances crashed and won't be restarted"},
	"restarting": {Warning, "instance is waiting to restart", "instances are waiting to restart"},
}

// OfInstances returns the failed instances that need attention. Each name has its own problem, so
// that an open one doesn't hide the next failure.
func OfInstances(status api.Status, records []*pb.Instance, apps []api.App) (all List) {
	count := func(state string, n int) *pb.Problem {
		words := failedStates[state]
		if n == 1 {
			words.many = words.one
		}
		return all.Add(words.level, Instance, state, "/instances?status="+state, "%d %s", n, words.many)
	}
	const advice = ": see `wasmatrix ps --all`"
	if n := status.Instances["unknown"]; n > 0 {
		count("unknown", int(n)).Text += advice
	}
	failed, newest := map[string][]*pb.Instance{}, newestByName(records)
	for _, i := range records {
		state, name := api.StatusName(i.GetStatus()), i.GetSpec().GetName()
		if failedStates[state].level != "" && state != "unknown" && !isSettled(i, newest[name], apps) {
			failed[state+" "+name] = append(failed[state+" "+name], i)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(failed)) {
		i := slices.MaxFunc(failed[subject], byCreation)
		p, name := count(api.StatusName(i.GetStatus()), len(failed[subject])), i.GetSpec().GetName()
		if name == "" {
			p.Text += advice
			continue
		}
		p.Subject, p.App, p.Link = subject, i.GetSpec().GetApp(), linkTo(i)
		p.Text = textOf("%s (%s): %.200s. See `wasmatrix logs %[2]s`, and deploy or run it again",
			p.GetText(), name, cmp.Or(i.GetLastError(), "no error was recorded"))
	}
	return all
}

// OfProcesses returns the processes that run, but answer no requests.
func OfProcesses(records []*pb.Instance, stuck func(*pb.Instance) bool) (all List) {
	for _, i := range records {
		if spec := i.GetSpec(); spec.GetProcess() && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING && stuck(i) {
			all.Add(Critical, App, spec.GetName()+" stuck", linkTo(i),
				"%s on %s answers none of its requests: see `wasmatrix logs %[1]s`, and restart it. "+
					"A node does that by itself if the process fails its http-check", spec.GetName(), i.GetNodeName()).App = spec.GetApp()
		}
	}
	return all
}

// MutePaused turns the problems of a process into notes while a command has its volume, and until
// the process can have started again. Reported problems stay, since a note would resolve them.
func (l List) MutePaused(records []*pb.Instance, reported List, now time.Time) {
	overdue := map[string]bool{} // by the name of each paused process
	for _, i := range records {
		if live := fact.Live(i.GetStatus()); fact.PausesProcess(i.GetSpec()) && (live || now.Sub(i.GetFinishedAt().AsTime()) <= soon) {
			name := fact.DataName(i.GetSpec())
			overdue[name] = overdue[name] || live && now.Sub(i.GetCreatedAt().AsTime()) > restoreTakes
		}
	}
	for name, late := range overdue {
		switch p := l.find(App, name); {
		case p == nil, reported.find(App, name).GetLevel() == Critical:
		case late:
			p.Level, p.Text = Warning, textOf("%s has been paused for over %.0f minutes for a command that uses its volume: "+
				"find the command with `wasmatrix ps`, and stop it if it hangs", name, restoreTakes.Minutes())
		default:
			p.Level, p.Text = Note, name+" is paused for a command that uses its volume"
		}
		if p := l.find(Instance, "restarting "+name); p != nil && reported.find(Instance, p.GetSubject()) == nil {
			p.Level = Note
		}
	}
}

func linkTo(i *pb.Instance) string { return "/instances/" + i.GetInstanceId() }

func byCreation(a, b *pb.Instance) int {
	return cmp.Or(a.GetCreatedAt().AsTime().Compare(b.GetCreatedAt().AsTime()), cmp.Compare(a.GetInstanceId(), b.GetInstanceId()))
}

func newestByName(records []*pb.Instance) map[string]*pb.Instance {
	newest := map[string]*pb.Instance{}
	for _, i := range records {
		if name := i.GetSpec().GetName(); name != "" && (newest[name] == nil || byCreation(i, newest[name]) > 0) {
			newest[name] = i
		}
	}
	return newest
}

// isSettled reports whether a failure needs no attention: the command that started the instance has
// reported it, or somebody has acted since. newest is the last instance with the same name.
func isSettled(i, newest *pb.Instance, apps []api.App) bool {
	spec, end := i.GetSpec(), i.GetFinishedAt().AsTime()
	ended := !fact.Live(i.GetStatus()) && i.GetFinishedAt() != nil
	n := slices.IndexFunc(apps, func(a api.App) bool { return a.Name == spec.GetApp() })
	switch {
	case spec.GetExec(), spec.GetReleaseStep(), spec.GetAttached() && ended:
		return true
	case i.GetRestartAt() != nil && i.GetNodeId() != "" && i.ExitCode != nil && i.GetExitCode() == 0 && len(spec.GetHttp()) == 0:
		return true // a command that repeats
	case spec.GetApp() == "" && i.GetStartError() != "" && i.GetStartedAt() == nil: // `run` or `update` was refused
		return true
	case spec.GetApp() == "":
		return ended && newest.GetCreatedAt().AsTime().After(end)
	case n < 0: // the app was removed
		return !fact.Live(i.GetStatus())
	case spec.GetProcess() && !ended && isChanging(apps[n]): // it pauses for its successor
		return true
	}
	return slices.ContainsFunc(apps[n].Releases, func(r api.Release) bool {
		if r.Number == apps[n].Release && ended && r.StartedAt != nil && end.Before(*r.StartedAt) {
			return true
		}
		retried := i.GetStartError() != "" && i.GetStartedAt() == nil // or its release wouldn't have succeeded
		return (r.State != "succeeded" || retried) && r.ReleaseID == spec.GetUpdateId() &&
			(r.EndedAt == nil || ended && end.Before(*r.EndedAt))
	})
}
