package web

import (
	"slices"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// logo is the image beside the name.
const logo = `<svg viewBox="0 0 24 24" aria-hidden="true">` +
	`<rect x="2" y="2" width="8" height="8" rx="2"/><rect x="14" y="2" width="8" height="8" rx="2"/>` +
	`<rect x="2" y="14" width="8" height="8" rx="2"/><rect class="lit" x="14" y="14" width="8" height="8" rx="2"/></svg>`

func showFrame(f *frame) g.Node {
	now := f.Now.Format(time.RFC3339Nano)
	addresses := []string{
		"status", "apps", "members", "instances", "providers", "databases", "queues", "routes", "history", "events",
	}
	return h.Doctype(h.HTML(h.Lang("en"),
		h.Head(
			h.Meta(h.Charset("utf-8")),
			h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
			h.Meta(h.Name("color-scheme"), h.Content("light dark")),
			h.TitleEl(mix(f.Title, " · ", g.If(f.Cluster != "", mix(f.Cluster, " · ")), "wasmatrix")),
			h.Link(h.Rel("icon"), h.Href("/page.svg?"+f.Build), h.Type("image/svg+xml")),
			h.Link(h.Rel("stylesheet"), h.Href("/page.css?"+f.Build)),
			h.Script(h.Src("/page.js?"+f.Build), h.Defer()),
			g.If(len(f.Pieces) > 0, h.NoScript(h.Meta(g.Attr("http-equiv", "refresh"), h.Content("10"))))),
		h.Body(h.Data("build", f.Build), h.Data("now", now), h.Data("view", f.view.name),
			link("#main", h.Class("skip"), "Skip to content"),
			h.Header(
				h.Div(h.Class("bar"),
					link("/", h.Class("brand"), g.Raw(logo), "wasmatrix"),
					showTabs(f.view.name),
					h.P(h.Class("pulse"), h.ID("pulse"), g.Attr("hidden"), h.Span(g.Text("live")))),
				g.Map(f.Pieces, func(p piece) g.Node { return g.If(p.Name == "summary", showPiece(p)) }),
				h.P(h.Class("lost"), h.ID("lost"), h.Role("status"))),
			showMain(f),
			h.P(h.Class("unseen"), h.ID("spoken"), h.Role("status")),
			h.Footer(
				h.P(mix("Served by node ", foreign(f.Node), " at ", at(&f.Now), " · wasmatrix ", f.Version)),
				h.P(h.Class("local"), h.Label(h.Input(h.ID("local"), h.Type("checkbox")), g.Text(" Local times"))),
				h.P(mix("JSON: ", commas(addresses, func(name string) g.Node { return link("/v1/"+name, name) }),
					" · ", link("/metrics", "metrics")))))))
}

func showTabs(current string) g.Node {
	tab := func(path, title string, views ...string) g.Node {
		return link(path, g.If(slices.Contains(views, current), h.Aria("current", "page")), title)
	}
	return h.Nav(h.Aria("label", "Views"),
		tab("/", "Overview", "overview"),
		tab("/apps", "Apps", "apps", "app", "logs", "request", "console"),
		tab("/instances", "Instances", "instances", "instance"),
		tab("/nodes", "Nodes", "nodes", "node", "node-console"),
		tab("/providers", "Providers", "providers"),
		tab("/databases", "Databases", "databases"),
		tab("/blobs", "Blobs", "blobs"),
		tab("/queues", "Queues", "queues"),
		tab("/routes", "Routes", "routes"),
		tab("/events", "Events", "events"))
}

func showMain(f *frame) g.Node {
	title, form := g.Text(f.Title), g.Node(nil)
	switch f.view.name {
	case "overview":
		title = mix(h.Class("unseen"), title)
	case "instance":
		title = g.Text("Instance")
	case "node":
		title = mix("Node ", foreign(f.ref))
	case "instances":
		form = findInstances(f)
	case "logs":
		form = findLogs(f)
	case "events":
		form = findEvents(f.question)
	}
	return h.Main(h.ID("main"), h.TabIndex("-1"), h.H1(title), f.Tabs, f.Actions, form, f.Body,
		g.Map(f.Pieces, func(p piece) g.Node {
			if p.Name == "app-log" {
				return card("loghead", "Output", findOutput(f), showPiece(p))
			}
			return g.If(p.Name != "summary", showPiece(p))
		}),
		showLog(f.Log), showSignIn(f.SignIn))
}

func showPiece(p piece) g.Node {
	return h.Div(h.Class("piece piece-"+p.Name), h.Data("piece", p.Name), h.Data("hash", p.Hash), g.Raw(p.HTML))
}

func showSignIn(s *signIn) g.Node {
	if s == nil {
		return nil
	}
	return g.Group{
		g.If(s.Problem != "", notice("bad", s.Problem)),
		g.If(s.OfApps, h.P(link(ConsolePath+"-/", "The console of your apps"))),
		h.Form(h.Class("signin"), h.Action("/signin"), h.Method("post"), hidden("next", s.Next),
			h.Label(h.For("token"), g.Text("Token")),
			h.Input(h.ID("token"), h.Name("token"), h.Type("password"), h.AutoComplete("current-password"),
				h.Required(), h.AutoFocus(), h.SpellCheck("false")),
			h.Button(g.Text("Sign in"))),
		h.P(h.Class("muted"), mix("Create a token on a host of the cluster with ", code("wasmatrix token create"),
			". Or run ", code("wasmatrix ui"), ", which signs you in.")),
	}
}
