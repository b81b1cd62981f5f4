package web

import (
	"cmp"
	"net/url"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func showRoutes(l routeList) g.Node {
	chosen, all := l.Value("route") != "", liveLink("/routes", "all", "All routes")
	switch {
	case len(l.Routes) > 0:
		return g.Group{
			g.If(chosen, h.P(all)),
			h.Table(h.Class("list traffic"), caption(count(l.Total), " HTTP routes with the requests of the last minute"),
				traffic(l.Routes)),
			pager(l.pages),
		}
	case chosen:
		return empty("No running instance serves this route. ", all)
	}
	return empty("No HTTP routes. Add one with ", code("wasmatrix run --http /PATH MODULE.wasm"), ".")
}

func traffic(routes []api.Route) g.Node {
	classes := g.Map(api.StatusClasses, func(class string) g.Node { return th(class) })
	webSockets := api.HaveWebSockets(routes)
	row := func(r api.Route) g.Node { return routeRow(r, webSockets) }
	return rows(routes, row,
		"route", "name", "instances", "requests", "errors", classes, "p50", "p99", g.If(webSockets, th("websockets")))
}

func routeRow(r api.Route, webSockets bool) g.Node {
	text, calls := r.Host+r.Path, r.Requests
	return h.Tr(key(text),
		cell("route", link(linkToRoute(text), h.Class("mono"), foreign(text))),
		cell("name", link("/instances?name="+url.QueryEscape(r.Name), foreign(r.Name))),
		cell("instances", count(r.Instances)),
		cell("requests", orDash(calls.CallsPerSecond != 0, rate(calls.CallsPerSecond))),
		cell("errors", orDash(calls.ErrorsPerSecond != 0, alarming(rate(calls.ErrorsPerSecond)))),
		g.Map(api.StatusClasses, func(class string) g.Node {
			n := r.ResponsesPerSecond[class]
			return cell(class, g.If(n == 0, h.Class("none")), orDash(n != 0, rate(n)))
		}),
		cell("p50", took(calls.LatencyP50Seconds)),
		cell("p99", took(calls.LatencyP99Seconds)),
		g.If(webSockets, cell("websockets", orDash(r.WebSockets != 0, count(r.WebSockets)))))
}

func showCertificates(all certificates) g.Node {
	row := func(c api.Certificate) g.Node {
		return h.Tr(key(c.Host),
			cell("host", foreignCode(c.Host)),
			cell("state", state(c.State)),
			cell("expires", at(c.ExpiresAt)),
			cell("next attempt", at(cmp.Or(c.RetryAt, c.RenewAt))),
			cell("problem", orDash(c.Error != "", foreign(c.Error))))
	}
	return g.If(len(all.First) > 0, card("certificates", "Certificates",
		h.Table(h.Class("failed certificates"), rows(all.First, row, "host", "state", "expires", "next attempt", "problem")),
		g.If(all.Total > len(all.First), empty(count(all.Total), " in all. ", code("wasmatrix routes"), " lists them."))))
}

func showFailures(all []failedRequest) g.Node {
	return card("failures", "Failed requests", either(len(all) > 0, failedTable(all), empty("No requests have failed lately.")))
}

func failedTable(all []failedRequest) g.Node {
	row := func(f failedRequest) g.Node {
		instance := link(pathOfInstance(f.InstanceID), h.Class("mono"), f.InstanceID)
		return h.Tr(key(f.Key()),
			cell("ago", ago(f.Time)),
			cell("status", alarming(f.Status)),
			cell("request", foreignCode(f.Method+" "+f.Path)),
			cell("took", took(&f.DurationSeconds)),
			cell("instance", h.Class("instance"), orDash(f.InstanceID != "", instance)),
			cell("reason", h.Span(foreign(f.Reason), g.If(f.InstanceID != "" && f.RequestID != "",
				mix(" · ", link(pathOfInstance(f.InstanceID)+"?q="+url.QueryEscape(f.RequestID), "output"))))))
	}
	return h.Table(h.Class("failed"),
		rows(all, row, "ago", "status", "request", "took", th(h.Class("instance"), "instance"), "reason"))
}

func showOwnRoutes(own ownRoutes) g.Node {
	return g.If(len(own.Routes) > 0, card("own-routes", "Routes",
		h.Table(h.Class("traffic"),
			caption("HTTP routes with the requests of the last minute to all instances of this name"), traffic(own.Routes)),
		g.If(len(own.Failures) > 0, g.Group{h.H3(g.Text("Requests that this instance failed to answer")), failedTable(own.Failures)})))
}
