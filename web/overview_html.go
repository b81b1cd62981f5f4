package web

import (
	"cmp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
)

func showSummary(shown summary) g.Node {
	s := shown.Status
	if s == nil {
		return notice("bad", h.B(g.Text("Can’t reach the leader.")), " ", shown.Problem)
	}
	return g.Group{
		h.Dl(h.Class("strip"), h.Aria("label", "The cluster"),
			g.If(s.ClusterName != "", term("cluster", h.B(foreign(s.ClusterName)))),
			term("id", h.Class("mono"), h.Title(s.ClusterID), short(s.ClusterID)),
			term("leader", either(s.Copy != nil, alarming("none"), linkToNode(s.Leader.Name))),
			term("voters", commas(s.Voters, foreign)),
			g.If(len(s.Copies) > 0, term("copies", either(s.LacksCopies(), alarming(s.CopiesText()), plain(s.CopiesText())))),
			g.If(s.Backup.Text() != "", term("backup", either(s.Backup.Lacks(), cautioning(s.Backup.Text()), plain(s.Backup.Text())))),
			g.If(s.BlobStorage != nil, term("blobs", plain(s.BlobStorage.Text()))),
			term("nodes", s.Members.Alive, " alive", g.If(s.Members.Dead > 0, mix(", ", alarming(s.Members.Dead, " dead"))))),
		g.If(s.Copy != nil, g.Map(s.Warnings, func(text string) g.Node { return notice("bad", plain(text)) })),
		g.If(s.Recovering, notice("warn", "A new leader is collecting reports from the nodes. Some instances may be missing.",
			g.If(len(s.MissingNodes) > 0, mix(" Waiting for ", commas(s.MissingNodes, foreign), ".")))),
	}
}

// showAttention adds a missing backup to the problems. It is no problem of the cluster, because
// that would raise alerts, and fail `wasmatrix status --check`, where people do without a backup.
func showAttention(a attention) g.Node {
	headlines := map[string]string{"bad": "Cluster needs attention", "warn": "Cluster has warnings", "good": "Cluster is healthy"}
	all := a.Problems
	if a.Backup.Lacks() && !slices.ContainsFunc(all, func(p api.Problem) bool { return p.Kind == problem.Backup }) {
		headlines["good"] += ", but has no current backup"
		missing := api.Problem{Level: problem.Warning, Text: "The data has no backup: run `wasmatrix backup start URL`"}
		if a.Backup.URL != "" {
			missing.Text = "The backup lacks some of the data: see `wasmatrix backup status`"
		}
		afterCritical := slices.IndexFunc(all, func(p api.Problem) bool { return p.Level != problem.Critical })
		if afterCritical < 0 {
			afterCritical = len(all)
		}
		all = slices.Insert(slices.Clone(all), afterCritical, missing)
	}
	return problemList(all, headlines[worstOf(a.Problems)])
}

func showAppProblems(all []api.Problem) g.Node {
	return g.If(worstOf(all) != "good", problemList(all, "Problems"))
}

// worstOf returns the look of the first problem.
func worstOf(all []api.Problem) string {
	if len(all) == 0 {
		return "good"
	}
	return cmp.Or(map[string]string{problem.Critical: "bad", problem.Warning: "warn"}[all[0].Level], "good")
}

func problemList(all []api.Problem, headline string) g.Node {
	return section("attend", h.Class("attend"), h.Data("level", worstOf(all)),
		h.H2(h.ID("attend"), g.Attr("data-spoken"), g.Text(headline)),
		g.If(len(all) > 0, h.Ul(g.Map(api.ByCause(all), func(p api.Cause) g.Node {
			return h.Li(problemText(p.Problem), g.If(len(p.Consequences) > 0, h.Ul(h.Class("results"), h.Aria("label", "As a result"),
				g.Map(p.Consequences, func(next api.Problem) g.Node { return h.Li(problemText(next)) }))))
		}))))
}

func problemText(p api.Problem) g.Node {
	return either(strings.HasPrefix(p.Link, "/"), link(p.Link, withCode(p.Text)), withCode(p.Text))
}

func showFigures(all []figure) g.Node {
	return section("figures", heading("figures", "Instances by status", true),
		h.Ul(h.Class("figures"), g.Map(all, func(f figure) g.Node {
			return h.Li(h.Data("state", f.Name), g.If(f.N == 0, h.Class("none")),
				link(f.Link, h.B(g.Text(count(f.N))), " ", state(f.Name)))
		})))
}

func showTraffic(r requestCharts) g.Node {
	chip := func(value, title string) g.Node {
		return liveLink(r.with("range", value), title, g.If(r.Value("range") == value, h.Aria("current", "true")), title)
	}
	chips := g.Group{chip("", "15m")}
	for _, one := range timeRanges {
		chips = append(chips, chip(one.name, one.name))
	}
	return g.If(r.Routed, section("traffic", heading("traffic", "HTTP requests", false),
		h.Nav(h.Class("chips"), h.Aria("label", "Time of the charts"), chips), silentNotice(r.Silent),
		h.Div(h.Class("charts"), g.Map(r.Charts, showChart))))
}

func showCharts(a activity) g.Node {
	return section("charts", heading("charts", "Recent activity", false), h.Div(h.Class("charts"), g.Map(a.Charts, showChart)),
		g.If(a.Term > 0, h.P(h.Class("muted"), mix("Raft is in term ", a.Term, "."))))
}

func showChart(c chart) g.Node {
	thin := g.Attr("vector-effect", "non-scaling-stroke")
	return h.Figure(h.Class("card chart"), key(c.Title), h.Data("points", c.Points), h.Aria("label", c.Label), h.TabIndex("0"),
		h.FigCaption(h.B(g.Text(c.Title)), g.Text(" "), classed("read", g.Map(c.Lines, func(l chartLine) g.Node {
			return mix(classed("key "+l.Look, l.Name, " ", h.B(g.Text(l.Now))), " ")
		}), g.Map(c.Marks[max(0, len(c.Marks)-1):], func(m mark) g.Node { return classed("key release", "release ", m.Release) }))),
		h.P(h.Class("top"), h.Aria("hidden", "true"), g.Text(c.Top)),
		h.SVG(stretched("0 0 300 60"), h.Aria("hidden", "true"),
			g.El("path", h.Class("axis"), g.Attr("d", "M300 0H0V60M0 30H300")),
			g.El("line", h.Class("base"), g.Attr("x1", "0"), g.Attr("x2", "300"), g.Attr("y1", "60"), g.Attr("y2", "60"), thin),
			g.If(c.Area != "", g.El("path", h.Class("area"), g.Attr("d", c.Area))),
			g.Map(c.Lines, func(l chartLine) g.Node { return g.El("path", h.Class(l.Look), g.Attr("d", l.Path)) }),
			g.Map(c.Marks, func(m mark) g.Node {
				return g.El("path", h.Class("release"), g.Attr("d", "M"+m.X+" 0V60"), g.El("title", mix("release ", m.Release)))
			}),
			g.El("line", h.Class("cursor"), g.Attr("y1", "0"), g.Attr("y2", "60"), thin, h.Hidden(""))),
		h.P(h.Class("ends"), mix(h.Span(g.Text(c.Since)), " ", classed("at"), " ", h.Span(g.Text("now")))))
}

func showBusiest(found list) g.Node {
	row := func(i api.Instance) g.Node {
		return h.Tr(key(i.InstanceID),
			cell("name", linkToInstance(i.InstanceID, i.Name, i.InstanceID)),
			cell("node", h.Class("node"), foreign(i.NodeName)),
			cell("CPU", h.Class("cpu"), cores(i.Usage.CPUUsedCores)),
			cell("memory", h.Class("memory"), memoryOf(i)))
	}
	return card("busiest", "Busiest instances", either(len(found.Instances) == 0, noInstances(), g.Group{
		h.Table(rows(found.Instances, row, "name", "node", th(h.Class("cpu"), "CPU"), th(h.Class("memory"), "memory"))),
		h.P(link("/instances?sort=-cpu", "All instances")),
	}))
}

// memoryOf returns the memory of an instance. The guests of a handler last only as long as their
// requests, so its peak says more than what it has at this moment.
func memoryOf(i api.Instance) g.Node {
	if u := i.Usage; len(i.HTTP) > 0 && u.MemoryPeakBytes > u.MemoryBytes {
		return h.Span(h.Title("the peak of its guests"), mix("≤ ", size(u.MemoryPeakBytes)))
	}
	return orDash(i.Usage.MemoryBytes > 0, size(i.Usage.MemoryBytes))
}

func showRecent(all []happening) g.Node {
	return card("recent", "Recent events",
		either(len(all) == 0, empty("No events yet."), g.Group{showHappenings(all), h.P(link("/events", "All events"))}))
}
