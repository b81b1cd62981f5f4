package web

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func pathOfLogs(app string) string { return "/logs/" + url.PathEscape(app) }

func pathOfRequest(app, id string) string {
	return "/requests/" + url.PathEscape(app) + "?request=" + url.QueryEscape(id)
}

// appTabs leads to all pages about an app. console is the address of its console, or "".
func appTabs(app, console, current string) g.Node {
	tab := func(address, name, title string) g.Node {
		return link(address, g.If(name == current, h.Aria("current", "page")), title)
	}
	all := g.Group{tab("/apps/"+url.PathEscape(app), "app", "Status"), tab(pathOfLogs(app), "logs", "Logs")}
	for _, title := range []string{"Tables", "Blobs", "Files", "Keys", "Jobs", "Manage"} {
		all = append(all, g.If(console != "", tab(console+strings.ToLower(title), strings.ToLower(title), title)))
	}
	return h.Nav(h.Class("chips"), h.Aria("label", "The app"), all)
}

func findLogs(f *frame) g.Node {
	options := func(filter, label, all string, values ...string) g.Node {
		return h.Span(choice(filter, label, option("", all, false),
			g.Map(values, func(v string) g.Node { return option(v, v, v == f.Value(filter)) })))
	}
	text := func(filter, label, hint string, more ...g.Node) g.Node {
		return h.Span(h.Label(h.For(filter), g.Text(label)), h.Input(h.ID(filter), h.Name(filter), h.Value(f.Value(filter)),
			h.Placeholder(hint), g.Attr("size", strconv.Itoa(len(hint)+2)), h.AutoComplete("off")), g.Group(more))
	}
	var names []string
	for _, c := range f.Components {
		names = append(names, c.InstanceName)
	}
	return searchForm(f.question, "text or request id",
		options("type", "Show", "all", "output", "requests", "runs", "statements", "slow", "errors"),
		options("level", "Level", "any", "info", "warn", "error"), options("name", "Component", "any", names...),
		text("status", "Status", "5xx"), text("path", "Path", "/api/orders"), text("release", "Release", "any"),
		options("range", "Time", "any", "1h", "1d", "7d"), text("until", "before", "2006-01-02 15:04", zoneField(f.Value("zone"))))
}

func silentNotice(nodes string) g.Node {
	return g.If(nodes != "", notice("warn", "The logs of these nodes are missing: ", foreign(nodes)))
}

func showErrors(r results) g.Node {
	more := len(r.Groups) > fewRows
	r.Groups = r.Groups[:min(len(r.Groups), fewRows)]
	return g.Group{silentNotice(r.Silent), g.If(len(r.Groups) > 0,
		card("errors", "Errors", groupTable(r), g.If(more, h.P(link(pathOfLogs(r.ref)+"?type=errors", "All errors")))))}
}

func groupTable(r results) g.Node {
	row := func(e api.ErrorGroup) g.Node {
		return h.Tr(key(e.ID),
			cell("count", link(pathOfLogs(r.ref)+"?group="+url.QueryEscape(e.ID), count(e.Count), g.If(r.More, g.Text("+")))),
			cell("last", ago(e.Latest.Time)),
			cell("first", h.Span(ago(e.FirstAt), g.If(e.FirstRelease > 0, mix(", release ", e.FirstRelease)))),
			cell("component", foreign(componentOf(e.Latest))),
			cell("error", h.Div(recordText(r.ref, e.Latest, e.Message),
				g.If(strings.Contains(e.Latest.Line, "\n"), h.Details(h.Summary(g.Text("All lines")), preformatted(e.Latest.Text()))))))
	}
	return h.Table(h.Class("records"), rows(r.Groups, row, "count", "last", "first", "component", "error"))
}

func componentOf(r api.LogRecord) string { return r.Name[strings.IndexByte(r.Name, '.')+1:] }

// recordText links to the request of a record, or else to what its component has done before.
func recordText(app string, r api.LogRecord, words string) g.Node {
	text := g.El("bdi", h.Class("mono"), g.Text(plainLines(shortened(words, longestShown))))
	switch {
	case strings.TrimSpace(words) == "":
	case r.RequestID != "":
		return link(pathOfRequest(app, r.RequestID), text)
	case r.Level == "error":
		around := url.Values{"name": {r.Name}, "until": {r.Time.Add(2 * time.Second).UTC().Format(time.DateTime)}}
		return link(pathOfLogs(app)+"?"+around.Encode(), text)
	}
	return text
}

func shortened(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes], "") + "…"
}

func recordTable(r results) g.Node {
	row := func(one api.LogRecord) g.Node {
		return h.Tr(key(fmt.Sprint(one.Node, one.Time.UnixNano(), one.Stream, one.Seq)), h.Data("level", one.Level),
			cell("time", timeAs("day", one.Time, h.Title("on "+plain(one.Node)))),
			cell("component", h.Span(foreign(componentOf(one)), g.If(one.Release > 0, classed("muted", " #", one.Release)))),
			cell("kind", h.Span(mix(one.Stream, g.If(one.Level != "info", mix(" ", classed("level", one.Level)))))),
			cell("took", g.If(one.DurationSeconds != nil, g.Text(took(one.DurationSeconds)))),
			cell("what", recordText(r.ref, one, one.Text())))
	}
	return h.Table(h.Class("records"), rows(r.Records, row, th("time (", zoneName(), ")"), "component", "kind", "took", "what"))
}

func showSlowWork(r results) g.Node {
	r.Records = slices.DeleteFunc(slices.Clone(r.Records), func(one api.LogRecord) bool { return one.DurationSeconds == nil })
	slices.Reverse(r.Records)
	return g.If(len(r.Records) > 0, folding("slow-work", "Slow requests and statements", recordTable(r),
		g.If(r.More, h.P(link(pathOfLogs(r.ref)+"?type=slow", "Earlier ones")))))
}

func showSearch(r results) g.Node {
	found := empty("Nothing matches.")
	if len(r.Groups) > 0 {
		found = groupTable(r)
	} else if len(r.Records) > 0 {
		earlier := r.with("until", r.Records[0].Time.UTC().Format(time.RFC3339Nano))
		r.Records = slices.Clone(r.Records)
		slices.Reverse(r.Records)
		found = g.Group{recordTable(r), g.If(r.More, h.P(link(earlier, "Earlier")))}
	}
	return g.Group{silentNotice(r.Silent), card("found", "Newest first",
		g.If(r.Value("group") != "", h.P(mix("Only one group of equal errors. ", link(r.with("group", ""), "Show all")))), found)}
}

func showRequest(r results) g.Node {
	var timings g.Group
	for n, one := range r.Records {
		row := func(s api.LogStep) g.Node {
			return h.Tr(cell("took", took(&s.DurationSeconds)),
				cell("share", gauge(shareOf(s.DurationSeconds, value(one.DurationSeconds)))),
				cell("type", foreign(s.Type)), cell("calls", either(s.Failed > 0, alarming(s.Count()), s.Count())),
				cell("what", foreignCode(s.Text)))
		}
		if len(one.Steps) > 0 { // of a job, its last attempt
			timings = g.Group{card(fmt.Sprint("steps-", n), "Where "+took(one.DurationSeconds)+" went",
				g.If(one.Shared, empty("A process has answered. The steps and lines are all that it has done in that time.")),
				h.Table(h.Class("records"), rows(one.Steps, row, "took", "share", "type", "calls", "what")))}
		}
	}
	r.Records = slices.DeleteFunc(slices.Clone(r.Records), func(one api.LogRecord) bool { return one.Stream == "timing" })
	for n := range r.Records {
		r.Records[n].RequestID = ""
	}
	return g.Group{silentNotice(r.Silent), card("lines", "Request or job "+plain(r.Value("request")),
		either(len(r.Records) == 0, empty("No node keeps anything with this id."), recordTable(r))), timings}
}
