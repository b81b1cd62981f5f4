package web

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func showApps(l appList) g.Node {
	overview := l.view.name == "overview"
	if len(l.Apps) == 0 {
		return g.If(!overview, empty("No apps. Deploy one with ", code("wasmatrix deploy"), "."))
	}
	return section("apps", either(overview, heading("apps", "Apps", true), heading("apps", "All apps", false)),
		h.Ul(h.Class("tiles"), g.Map(l.Apps, appTile)),
		either(l.More > 0, h.P(link("/apps", "All ", count(l.Total), " apps")), g.If(l.Several(), pager(l.pages))))
}

func appTile(a app) g.Node {
	release := term("release", "–")
	if r := a.Current(); r != nil {
		release = h.Div(h.Dt(mix("release ", r.Number)), h.Dd(mix(ago(r.EndedAt), " ago")))
	}
	var routes []string
	for _, r := range a.Routes[:min(len(a.Routes), fewRows)] {
		routes = append(routes, r.Host+r.Path)
	}
	return tile(a.Name, a.State(),
		tags(h.H3(link("/apps/"+url.PathEscape(a.Name), foreign(a.Name))), " ", state(a.State())), previewMark(a.Preview),
		h.Dl(h.Class("load"), release,
			term("instances", count(a.Running), " of ", count(a.Count), " running"),
			g.If(len(routes) > 0, term("requests",
				orDash(a.Requests != 0, rate(a.Requests)), g.If(a.Errors != 0, mix(", ", alarming(rate(a.Errors), " fail")))))),
		g.If(len(routes) > 0, h.P(h.Class("labels"), labels(routes), g.If(len(a.Routes) > fewRows, g.Text("…")))))
}

// previewMark says whose preview an app is, and when it expires. p may be nil.
func previewMark(p *api.Preview) g.Node {
	if p == nil {
		return nil
	}
	return h.P(h.Class("muted"), mix(classed("label", "preview"), " of ", foreign(p.Of), ", ",
		either(p.State == "removing", "being removed", mix("expires ", at(p.ExpiresAt)))))
}

func showApp(a app) g.Node {
	deployed := h.P(h.Class("muted"), g.Text("No release has succeeded."))
	if r := a.Current(); r != nil {
		deployed = h.P(h.Class("muted"),
			mix("Release ", r.Number, " was deployed by ", foreign(r.DeployedBy), ", ", ago(r.EndedAt), " ago."))
	}
	newest, tasks := a.Newest(), a.FailedTasks()
	return section("app", h.Class("card"),
		tags(h.H2(h.ID("app"), g.Text("Status")), " ", state(a.State())), previewMark(a.Preview), deployed,
		g.Map(slices.Sorted(maps.Keys(tasks)), func(name string) g.Node {
			return said("bad", "The task ", foreign(name), " failed: ", foreign(tasks[name]))
		}),
		releaseError(newest),
		h.Table(h.Class("components"), rows(a.Components, componentRow, "component", "running", "routes or schedule", "version")))
}

func showSafety(s *api.Safety) g.Node {
	if s == nil {
		return nil
	}
	one := func(question string, a api.Answer) g.Node {
		return term(question, either(a.Fine(), h.B(g.Text(a.Text(age))), cautioning(a.Text(age))),
			g.If(a.Reason != "", h.P(h.Class("muted"), withCode(a.Reason))))
	}
	return section("safety", h.Class("card"), heading("safety", "Safety", false), h.Dl(h.Class("answers"),
		one("Survives the loss of a host", s.Survives), one("History for a restore", s.History), one("Age of its backup", s.Backup)))
}

func releaseError(r api.Release) g.Node {
	return g.If(r.Error != "", said("bad", "Release ", r.Number, " failed",
		g.If(r.FailedComponent != "", mix(" in ", foreign(r.FailedComponent))), ": ", foreign(r.Error)))
}

func componentRow(c api.Component) g.Node {
	label, trigger := "routes", ""
	if c.Schedule != "" {
		label = "schedule"
	} else if trigger = api.Work(c.Queue, c.OnMessage); trigger != "" {
		label = "runs for"
	}
	for _, r := range c.HTTP {
		trigger += r.Host + r.Path + " "
	}
	running := mix(count(c.Running), " of ", count(c.Count))
	if c.ReleaseStep && c.Running == 0 {
		running = g.Text("in each release")
	} else if c.Completed && c.Running == 0 {
		running = g.Text("completed")
	}
	return h.Tr(key(c.Name),
		cell("component", link("/instances?name="+url.QueryEscape(c.InstanceName)+"&status=all", foreign(c.Name))),
		cell("running", running),
		cell(label, foreignCode(cmp.Or(trigger, c.Schedule, "–"))),
		cell("version", classed("mono", h.Title(c.ModuleHash), short(c.ModuleHash))))
}

func showAppRoutes(a app) g.Node {
	failed := a.Failures()
	return g.If(len(a.Routes) > 0, folding("app-routes", "Routes",
		h.Table(h.Class("traffic"), caption("HTTP routes with the requests of the last minute"), traffic(a.Routes)),
		g.If(len(failed) > 0, g.Group{h.H3(g.Text("Latest failed requests")), failedTable(failed)})))
}

func findOutput(f *frame) g.Node {
	return searchForm(f.question, "text in the output",
		choice("name", "Component", option("", "any", false), g.Map(f.Components, func(c api.Component) g.Node {
			return option(c.InstanceName, c.Name, c.InstanceName == f.Value("name"))
		})))
}

// mergedLines shows lines of output with their origins.
func mergedLines(all []appLine) g.Node {
	line := func(l appLine) g.Node {
		return h.Li(key(l.Key()), h.Data("stream", l.Stream), mix(
			timeAs("clock", l.Time, timeTitle(l.Time)), " ",
			link(pathOfInstance(l.InstanceID), h.Title(l.InstanceID), h.TabIndex("-1"), plain(l.Component)), " ",
			classed("unseen", l.Stream), " ", foreign(l.Text)))
	}
	return h.Div(h.Class("log merged"), h.ID("merged"), h.Role("group"), h.Aria("label", "Lines of output"), h.TabIndex("0"),
		h.Ol(g.Map(all, line)))
}

func showRequestLog(l appLog) g.Node {
	return g.If(l.Value("q") != "", card("request-log", "Output of the request",
		either(len(l.Lines) == 0, empty("Its guest wrote nothing, or the lines are no longer kept."), mergedLines(l.Lines))))
}

func showAppLog(l appLog) g.Node {
	return g.Group{
		g.If(l.Problem != "", notice("warn", plain(l.Problem))),
		either(len(l.Lines) == 0, empty(either(l.Asked(), "No matching lines.", "No output yet.")), mergedLines(l.Lines)),
		h.P(h.Class("under"), key("under"), h.Span(mix(
			"The latest lines", g.If(l.Read < l.Total, mix(" of ", l.Read, " of ", count(l.Total), " instances")),
			", with times in ", zoneName(), ". ", code("wasmatrix logs "+plain(l.ref)), " shows more."))),
	}
}

func showAppInstances(l appInstances) g.Node {
	shown := len(l.Instances)
	return folding("app-instances", "Instances",
		either(shown == 0, empty("No instances are running."), h.Table(rows(l.Instances, instanceRow,
			"name", "status", "node", "started",
			th(h.Class("restarts"), "restarts"), th(h.Class("cpu"), "cpu"), th(h.Class("memory"), "memory"), "last error"))),
		h.P(g.If(l.Total > shown, mix("The first ", shown, " of ", count(l.Total), ". ")),
			link("/instances?q="+url.QueryEscape(l.App)+".&status=all", "All instances, including ended ones")))
}

func showReleases(a app) g.Node {
	return folding("releases", "Releases",
		h.Table(rows(api.FoldRestores(a.Releases), releaseRow, "release", "result", "ago", "by", "changes", "error")))
}

// releaseCause says why a release was made. It returns nil for a deploy.
func releaseCause(r api.Release) g.Node {
	if r.Scaled != "" {
		return mix("new count of ", foreign(r.Scaled))
	}
	if r.Cause == "" {
		return g.If(r.RollbackTo > 0, mix("rollback to ", r.RollbackTo))
	}
	return mix(r.Cause, g.If(r.RestoredTo != nil, mix(" to ", at(r.RestoredTo))),
		g.If(r.WithRelease, mix(", with release ", r.RollbackTo)))
}

func releaseRow(r api.Release) g.Node {
	var changes g.Group
	for n, c := range r.Changes[:min(len(r.Changes), fewRows)] {
		changes = append(changes, g.If(n > 0, g.Text(", ")), mix(c.Kind, " ", foreign(c.Component)))
	}
	return h.Tr(key(r.ReleaseID),
		cell("release", r.Number),
		cell("result", state(r.Word())),
		cell("ago", h.Class("started"), ago(r.StartedAt)),
		cell("by", foreign(r.DeployedBy)),
		cell("changes", h.Span(
			releaseCause(r), g.If(releaseCause(r) != nil && len(changes) > 0, g.Text(": ")),
			changes, g.If(len(r.Changes) > fewRows, g.Text(", …")))),
		cell("error", h.Class("error"), foreign(cmp.Or(r.Error, strings.Join(slices.Sorted(maps.Values(r.FailedTasks)), "; ")))))
}
