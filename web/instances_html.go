package web

import (
	"cmp"
	"net/url"
	"strconv"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func findInstances(f *frame) g.Node {
	return searchForm(f.question, "name, id, node, module or error", h.Action("/instances"),
		choice("node", "Node", option("", "any", false), g.Map(f.Nodes, func(n api.Member) g.Node {
			return option(n.Name, n.Name, n.Name == f.Value("node"))
		})),
		g.Map(f.Others("status", "sort", "name"), func(name string) g.Node {
			return h.Input(h.Type("hidden"), h.Name(name), h.Value(f.Value(name)))
		}))
}

func showStatuses(all []figure) g.Node {
	return h.Nav(h.Class("chips"), h.Aria("label", "Instances by status"), g.Map(all, func(f figure) g.Node {
		return liveLink(f.Link, f.Name, g.If(f.Chosen, h.Aria("current", "true")), f.Name, " ", h.B(g.Text(count(f.N))))
	}))
}

func showInstances(l instanceList) g.Node {
	if len(l.Instances) == 0 {
		return either(l.Asked(), empty("No matching instances."), noInstances())
	}
	columns := g.Map(l.Columns, func(c column) g.Node {
		return th(g.If(c.Order != "", h.Aria("sort", c.Order)), h.Class(c.Name), liveLink(c.Link, c.Name, c.Name))
	})
	return g.Group{
		h.Table(h.Class("list"), caption(count(l.Total), " instances"), rows(l.Instances, instanceRow, columns, "last error")),
		pager(l.pages),
	}
}

func noInstances() g.Node {
	return empty("No instances are running. Start one with ", code("wasmatrix run MODULE.wasm"), ".")
}

func instanceRow(i api.Instance) g.Node {
	return h.Tr(key(i.InstanceID),
		cell("name", h.Class("name"), linkToInstance(i.InstanceID, i.Name, i.ModuleHash), " ", classed("id", i.InstanceID)),
		cell("status", state(i.Status)),
		cell("node", h.Class("node"), linkToNode(i.NodeName)),
		cell("started", h.Class("started"), ago(i.StartedAt)),
		cell("restarts", h.Class("restarts"), i.Restarts),
		cell("cpu", h.Class("cpu"), orDash(i.Status == "running", cores(i.Usage.CPUUsedCores))),
		cell("memory", h.Class("memory"), memoryOf(i), " ",
			classed("muted limit", "of ", size(i.MemoryLimitBytes))),
		cell("last error", h.Class("error"), foreign(i.LastError)))
}

func showRecord(i api.Instance) g.Node {
	level := "bad"
	if i.Status == "running" || i.Status == "stopped" {
		level = "note"
	}
	grant := func(c api.Capability) g.Node {
		return h.Tr(key(c.CapabilityID),
			cell("capability", foreign(c.CapabilityID)), cell("type", c.ProviderType), cell("permissions", labels(c.Permissions)))
	}
	return section("record", h.Class("card"),
		h.H2(h.ID("record"), mix(foreign(cmp.Or(i.Name, short(i.InstanceID))), " ", state(i.Status))),
		g.If(i.LastError != "", said(level, g.If(i.Status == "running", g.Text("Previous run: ")), foreign(i.LastError))),
		instanceLoad(i),
		h.Dl(h.Class("facts"), pastTerms(i), g.If(i.Schedule != "", scheduleTerms(i)), specTerms(i)),
		h.H3(g.Text("Capabilities")),
		either(len(i.Capabilities) == 0, empty("No capabilities granted."),
			h.Table(rows(i.Capabilities, grant, "capability", "type", "permissions"))))
}

func instanceLoad(i api.Instance) g.Node {
	u := i.Usage
	return h.Dl(h.Class("load"),
		measure("CPU", "average over the last seconds", shareOf(u.CPUUsedCores, 1),
			cores(u.CPUUsedCores), " cores, ", computed(u.CPUSeconds), " total"),
		measure("memory", "linear memory", shareOf(u.MemoryBytes, i.MemoryLimitBytes),
			either(u.MemoryBytes > 0, size(u.MemoryBytes)+" of ", "no guest runs; limit "), size(i.MemoryLimitBytes),
			g.If(u.MemoryPeakBytes > 0, mix(", peak ", size(u.MemoryPeakBytes)))),
		g.If(u.Fuel > 0 || i.Fuel > 0, measure("fuel", "executed instructions, roughly", shareOf(u.Fuel, i.Fuel),
			count(u.Fuel), g.If(i.Fuel > 0, mix(" of ", count(i.Fuel))))))
}

func pastTerms(i api.Instance) g.Node {
	mono := h.Class("mono")
	return g.Group{
		term("id", mono, i.InstanceID),
		term("node", orDash(i.NodeName != "", linkToNode(i.NodeName))),
		either(i.Static, term("static files", mono, i.ModuleHash), term("module", mono, i.ModuleHash)),
		g.If(i.Image != "", term("image", mono, i.Image)),
		term("created", at(i.CreatedAt)),
		term("started", at(i.StartedAt), g.If(i.StartedAt != nil, mix(" (", ago(i.StartedAt), " ago)"))),
		g.If(i.FinishedAt != nil, term("ended", at(i.FinishedAt), " (", ago(i.FinishedAt), " ago)")),
		g.If(i.RestartAt != nil, term("next restart", at(i.RestartAt))),
		g.Iff(i.ExitCode != nil, func() g.Node { return term("exit code", *i.ExitCode) }),
	}
}

func scheduleTerms(i api.Instance) g.Node {
	r := i.ScheduledRuns
	return g.Group{
		term("schedule", h.Class("mono"), foreign(i.Schedule)),
		g.If(r.NextAt != nil, term("next run", at(r.NextAt))),
		g.If(r.LastResult != "", term("last run", r.LastResult, ", ", ago(r.LastStartedAt), " ago",
			g.If(r.LastError != "", mix(": ", foreign(r.LastError))))),
		term("runs", count(r.Succeeded), " succeeded, ", count(r.Failed), " failed, ", count(r.Skipped), " skipped"),
	}
}

func specTerms(i api.Instance) g.Node {
	words := g.Map(i.Args, func(word string) g.Node { return mix(classed("word", foreign(word)), " ") })
	return g.Group{
		g.If(i.Concurrency > 0, term("runs for", foreign(api.Work(i.Queue, i.OnMessage)), ", ", count(i.Concurrency), " at once")),
		term("restarts", i.Restarts),
		term("generation", i.Generation),
		term("restart policy", restartPolicy(i.RestartPolicy)),
		term("on partition", either(i.OnPartition == "stop", "stop", "keep running")),
		g.If(i.Volume != "", term("volume", foreign(i.Volume), ", up to ", size(i.VolumeBytes), ", in the database and the bucket ",
			foreign(i.Name+".volume"))),
		term("durability", i.Durability),
		g.If(i.CPUMillicores > 0, term("CPU share", millicores(i.CPUMillicores), " cores", g.If(i.CPUHard, g.Text(" (hard limit)")))),
		g.If(i.RunTimeoutSeconds != 0, term("run timeout", computed(i.RunTimeoutSeconds))),
		g.If(len(i.Args) > 0, term("arguments", h.Class("mono"), words)),
		pairsTerm("secrets", i.Secrets),
		pairsTerm("constraints", i.Constraints),
	}
}

func showLife(l lifeStory) g.Node {
	rect := func(s span) g.Node {
		return g.El("rect", h.Data("state", s.State), g.Attr("x", s.X()), h.Width(s.Width()), g.Attr("y", "0"), h.Height("10"))
	}
	return card("life", "History",
		g.If(len(l.Strip.Spans) > 0, g.Group{
			h.SVG(h.Class("lifestrip"), stretched("0 0 1000 10"), h.Role("img"),
				h.Aria("label", "Timeline of running and stopped periods"), g.Map(l.Strip.Spans, rect)),
			h.P(h.Class("ends"), h.Span(at(&l.Strip.From)), h.Span(either(l.Strip.Now, "now", at(&l.Strip.To)))),
		}),
		either(len(l.Events) == 0, empty("No events: the cluster keeps only the latest 10,000."),
			g.Group{timeline(l.Events, func(e happening) g.Node { return mix("The instance", whereItWas(e)) }),
				g.If(l.More, h.P(link(l.Link, "Older events")))}))
}

func showLog(l *logShown) g.Node {
	if l == nil {
		return nil
	}
	line := func(l logLine) g.Node {
		return h.Li(h.Data("seq", strconv.FormatUint(l.Seq, 10)), h.Data("stream", l.Stream),
			mix(timeAs("clock", l.Time), " ", classed("unseen", l.Stream), " ", foreign(l.Text)))
	}
	return card("loghead", "Output",
		g.If(l.Problem != "", notice("warn", l.Problem)),
		h.Ol(h.Class("log"), h.ID("log"), h.Aria("label", "Lines of output"), h.TabIndex("0"), g.Map(l.Lines, line)),
		h.P(h.Class("under"), mix(h.Button(h.Type("button"), h.ID("newest"), g.Attr("hidden"), g.Text("Jump to latest")), " ",
			link("/v1/instances/"+url.PathEscape(l.Ref)+"/logs", h.ID("rawlog"), "Full output as text"))))
}
