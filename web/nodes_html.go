package web

import (
	"maps"
	"net/url"
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func showNodes(l nodeList) g.Node {
	overview := l.view.name == "overview"
	one := func(n api.Member) g.Node {
		return tile(n.NodeID, n.State,
			tags(h.H3(linkToNode(n.Name)), " ", state(n.State), " ", g.If(n.Role != "agent", classed("role", n.Role))),
			nodeLoad(n),
			g.If(len(n.Labels) > 0, h.P(h.Class("labels"), labels(pairs(n.Labels)))))
	}
	return section("tiles", heading("tiles", "Nodes", overview),
		h.Ul(h.Class("tiles"), g.Map(l.Nodes, one)),
		g.If(l.More > 0, h.P(link("/nodes", l.More, " more nodes"))),
		g.If(!overview && l.Several(), pager(l.pages)))
}

func nodeLoad(n api.Member) g.Node {
	memory, cpu, v := n.CommittedMemoryBytes, n.CommittedCPUMillicores, n.Vitals
	return h.Dl(h.Class("load"),
		term("instances", count(n.Instances), g.If(n.MaxInstances > 0, mix(" of ", count(n.MaxInstances)))),
		g.If(memory > 0, measure("memory reserved", "reserved or planned for its instances", shareOf(memory, n.MaxMemoryBytes),
			size(memory), g.If(n.MaxMemoryBytes > 0, mix(" of ", size(n.MaxMemoryBytes))))),
		g.Iff(v != nil, func() g.Node { return usedMemory(v) }),
		g.If(cpu > 0, measure("CPU reserved", "sum of the CPU shares of its instances, in cores", shareOf(cpu, n.MaxCPUMillicores),
			millicores(cpu), " of ", millicores(n.MaxCPUMillicores))),
		g.Iff(v != nil, func() g.Node {
			return measure("CPU used", "CPU used by the whole process, in cores", shareOf(v.CPUUsedCores, float64(v.CPUCores)),
				cores(v.CPUUsedCores), " of ", v.CPUCores)
		}))
}

// usedMemory shows the size of the process. The budget also counts room that the node only holds
// back.
func usedMemory(v *api.Vitals) g.Node {
	var limit uint64
	if v.Memory != nil {
		limit = uint64(v.Memory.LimitBytes)
	}
	return measure("memory used", "memory used by the whole process", shareOf(v.ResidentBytes, limit),
		size(v.ResidentBytes), g.If(limit > 0, mix(" of ", size(limit))))
}

func showNode(n api.Member) g.Node {
	mono := h.Class("mono")
	return section("nodehead", h.Class("card"), heading("nodehead", "Status", false),
		h.P(h.Class("tags"), mix(state(n.State), " ", classed("role", n.Role))),
		nodeLoad(n),
		h.Dl(h.Class("facts"),
			term("id", mono, n.NodeID),
			term("version", n.Version),
			vitalTerms(n.Vitals),
			g.Iff(n.Disk != nil, func() g.Node { return term("disk", size(uint64(n.Disk.FreeBytes)), " free; ", n.Disk.Parts()) }),
			term("gossip", mono, n.GossipAddr),
			term("rpc", mono, n.RPCAddr),
			term("http", mono, link((&url.URL{Scheme: "http", Host: n.HTTPAddr, Path: "/"}).String(), n.HTTPAddr)),
			pairsTerm("labels", n.Labels)))
}

func vitalTerms(v *api.Vitals) g.Node {
	if v == nil {
		return nil
	}
	return g.Group{
		term("guest CPU", cores(v.GuestCPUUsedCores), " cores"),
		term("guest memory", either(v.GuestMemoryBytes > 0, size(v.GuestMemoryBytes), "no guest runs")),
		memoryTerms(v.Memory),
		term("uptime", age(time.Duration(v.UpSeconds*float64(time.Second)))),
		term("since start", count(v.Starts), " starts, ", count(v.Crashes), " crashes"),
	}
}

func memoryTerms(m *api.Memory) g.Node {
	if m == nil {
		return nil
	}
	list := func(all []api.Holding) g.Node {
		return g.Map(all, func(one api.Holding) g.Node { return h.Div(mix(size(uint64(one.Bytes)), " ", foreign(one.Name))) })
	}
	return g.Group{
		term("memory budget", size(uint64(m.UsedBytes)), " of ", size(uint64(m.LimitBytes))),
		term("budget by use", list(m.Parts)),
		g.If(len(m.Apps) > 0, term("budget by app", list(m.Apps))),
	}
}

func showOnNode(l onNode) g.Node {
	row := func(i api.Instance) g.Node {
		return h.Tr(key(i.InstanceID),
			cell("name", linkToInstance(i.InstanceID, i.Name, i.InstanceID)),
			cell("status", state(i.Status)),
			cell("started", ago(i.StartedAt)),
			cell("restarts", i.Restarts))
	}
	return card("onnode", "Instances on this node", either(len(l.Instances) == 0, empty("No instances."), g.Group{
		h.Table(rows(l.Instances, row, "name", "status", "started", "restarts")),
		h.P(link(l.Link, "All ", count(l.Total), " instances")),
	}))
}

func showNodeEvents(all []happening) g.Node {
	return card("atnode", "Events on this node", either(len(all) == 0, empty("No recent events."), showHappenings(all)))
}

func showProviders(all []api.Provider) g.Node {
	if len(all) == 0 {
		return empty("No providers. Start one with ", code("wasmatrix provider start"), ".")
	}
	return h.Ul(h.Class("tiles wide"), g.Map(all, providerTile))
}

func providerTile(p api.Provider) g.Node {
	c := p.Calls
	return tile(p.ProviderID, p.State,
		tags(h.H2(foreign(p.ProviderID)), " ", state(p.State), " ", classed("role", p.ProviderType)),
		g.Map(slices.Sorted(maps.Keys(p.Failures)), func(node string) g.Node {
			return said("bad", foreign(node), ": ", foreign(p.Failures[node]))
		}),
		h.Dl(h.Class("facts"),
			term("calls", rate(c.CallsPerSecond), g.If(c.ErrorsPerSecond != 0, mix(", ", alarming(rate(c.ErrorsPerSecond), " errors")))),
			term("latency", orDash(c.LatencyP50Seconds != nil, "p50 ", took(c.LatencyP50Seconds), ", p99 ", took(c.LatencyP99Seconds))),
			g.If(p.Backend != "", term("backend", h.Class("mono"), foreign(p.Backend))),
			term("nodes", either(len(p.Nodes) > 0, commas(p.Nodes, linkToNode), "none")),
			pairsTerm("node labels", p.On),
			pairsTerm("settings", p.Config)))
}
