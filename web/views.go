package web

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	g "maragu.dev/gomponents"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// perPage is the number of rows on a page. Browsers take seconds to lay out 10,000 rows.
	perPage = 100
	// fewRows is the number of rows in a list that is only part of a view.
	fewRows = 8
	// maxFilter limits the length of a filter, in bytes.
	maxFilter = 200
)

// view is a page of the site: a frame with pieces that are replaced when they change.
type view struct {
	name, title string
	pieces      []part
}

// part defines one piece of a view. load fetches its data, and returns a function that shows it. An
// error is shown in its place.
type part struct {
	name string
	load func(m *moment, q question) (show func() g.Node, err error)
}

func partOf[T any](name string, load func(*moment, question) (T, error), show func(T) g.Node) part {
	return part{name, func(m *moment, q question) (func() g.Node, error) {
		data, err := load(m, q)
		return func() g.Node { return show(data) }, err
	}}
}

// question is a parsed URL: a view and its filters.
type question struct {
	view   *view
	path   string
	ref    string // instance ID, or name of a node or an app
	values url.Values
}

// views returns the views by path. Paths that end in a slash are followed by a reference.
func views() map[string]*view {
	summary := partOf("summary", loadSummary, showSummary)
	apps, nodes := partOf("apps", loadApps, showApps), partOf("tiles", loadNodes, showNodes)
	return map[string]*view{
		"/": {"overview", "Overview", []part{
			summary, partOf("attention", loadAttention, showAttention), apps, partOf("traffic", loadTraffic, showTraffic),
			partOf("figures", loadFigures, showFigures), nodes, partOf("busiest", loadBusiest, showBusiest),
			partOf("recent", loadRecent, showRecent), partOf("charts", loadCharts, showCharts),
		}},
		"/apps": {"apps", "Apps", []part{summary, apps}},
		"/apps/": {"app", "App", []part{
			summary, partOf("attention", loadProblems, showAppProblems), partOf("app", loadApp, showApp),
			partOf("safety", loadSafety, showSafety),
			partOf("traffic", loadAppTraffic, showTraffic), partOf("errors", loadErrors, showErrors),
			partOf("slow-work", loadSlowWork, showSlowWork),
			partOf("app-routes", loadApp, showAppRoutes), partOf("volumes", loadVolumes, showVolumes),
			partOf("app-log", loadAppLog, showAppLog), partOf("app-instances", loadAppInstances, showAppInstances),
			partOf("releases", loadApp, showReleases),
		}},
		"/logs/":     {"logs", "Logs of", []part{summary, partOf("found", loadSearch, showSearch)}},
		"/requests/": {"request", "Logs of", []part{summary, partOf("request", loadRequest, showRequest)}},
		"/instances": {"instances", "Instances", []part{
			summary, partOf("statuses", loadStatuses, showStatuses), partOf("instances", loadInstances, showInstances),
		}},
		"/instances/": {"instance", "Instance", []part{
			summary, partOf("request-log", loadRequestLog, showRequestLog), partOf("record", loadRecord, showRecord),
			partOf("own-routes", loadOwnRoutes, showOwnRoutes), partOf("life", loadLife, showLife),
		}},
		"/nodes": {"nodes", "Nodes", []part{summary, nodes}},
		"/nodes/": {"node", "Node", []part{
			summary, partOf("node", loadNode, showNode), partOf("on-node", loadOnNode, showOnNode),
			partOf("at-node", loadNodeEvents, showNodeEvents),
		}},
		"/providers": {"providers", "Providers", []part{summary, partOf("providers", loadProviders, showProviders)}},
		"/databases": {"databases", "Databases", []part{
			summary, partOf("databases", loadDatabases, showDatabases), partOf("slow", loadSlow, showSlow),
		}},
		"/blobs":  {"blobs", "Blobs", []part{summary, partOf("buckets", loadBuckets, showBuckets)}},
		"/queues": {"queues", "Queues", []part{summary, partOf("queues", loadQueues, showQueues), partOf("jobs", loadJobs, showJobs)}},
		"/events": {"events", "Events", []part{summary, partOf("events", loadEvents, showEvents)}},
		"/routes": {"routes", "Routes", []part{
			summary, partOf("routes", loadRoutes, showRoutes), partOf("certificates", loadCertificates, showCertificates),
			partOf("failures", loadFailures, showFailures),
		}},
	}
}

// see parses the URL of a view.
func (s *Server) see(u *url.URL) (question, error) {
	q := question{path: u.Path, values: u.Query()}
	at, ref := u.Path, ""
	if i := strings.IndexByte(strings.TrimPrefix(u.Path, "/"), '/'); i > 0 {
		at, ref = u.Path[:i+2], u.Path[i+2:]
	}
	q.view, q.ref = s.views[at], ref
	if q.view == nil || strings.HasSuffix(at, "/") != (ref != "") && at != "/" {
		return q, rpc.Errorf(rpc.InvalidRequest, "page %q does not exist", u.Path)
	}
	if err := text("the reference", ref); err != nil {
		return q, err
	}
	for key, some := range q.values {
		for _, value := range some {
			if err := text(key, value); err != nil {
				return q, err
			}
			if len(value) > maxFilter {
				return q, rpc.Errorf(rpc.InvalidRequest, "%s is longer than %d bytes", key, maxFilter)
			}
		}
	}
	return q, nil
}

// URL returns the canonical URL of the question.
func (q question) URL() string { return q.with("", "") }

// with returns the URL with one filter changed, on the first page.
func (q question) with(key, value string) string {
	values := url.Values{}
	for _, known := range []string{
		"q", "status", "node", "name", "sort", "type", "route", "page", "range", "until", "zone", "level", "path", "release", "group",
		"request",
	} {
		if v := q.values.Get(known); v != "" && (key == "" || known != "page") {
			values.Set(known, v)
		}
	}
	if key != "" {
		values.Set(key, value)
	}
	if value == "" && key != "" {
		values.Del(key)
	}
	u := url.URL{Path: q.path, RawQuery: values.Encode()}
	return u.String()
}

// Value returns the value of a filter.
func (q question) Value(key string) string { return q.values.Get(key) }

// Others returns those of the keys that are set.
func (q question) Others(keys ...string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return !q.values.Has(key) })
}

// Asked reports whether any filter is set.
func (q question) Asked() bool {
	return len(q.Others("q", "status", "node", "name", "type", "page")) > 0
}

// EventTypes returns the options of the type filter. The empty one selects all events.
func (q question) EventTypes() []string {
	known := []string{
		"", "instance", "instance.started", "instance.stopped", "instance.crashed", "instance.restarted",
		"instance.relocated", "instance.lost", "node", "leader", "capability", "capability.denied", "provider",
		"auth.denied", "token", "app", "secret", "data", "problem",
	}
	if chosen := q.Value("type"); !slices.Contains(known, chosen) {
		known = append(known, chosen)
	}
	return known
}

// pages is the position in a long list.
type pages struct {
	question

	Page, Total, Shown int
}

func (q question) pages(total int) pages {
	p := pages{question: q, Page: q.page(), Total: total}
	p.Shown = max(0, min(perPage, total-(p.Page-1)*perPage))
	return p
}

func (q question) page() int {
	n, err := strconv.Atoi(q.values.Get("page"))
	if err != nil {
		return 1
	}
	return min(max(n, 1), 1_000_000)
}

// First returns the position of the first row on the page, counted from 1.
func (p pages) First() int { return (p.Page-1)*perPage + 1 }

// Last returns the position of the last row on the page.
func (p pages) Last() int { return p.First() + p.Shown - 1 }

// Several reports whether there are other pages.
func (p pages) Several() bool { return p.Before() != "" || p.After() != "" }

// Before returns the URL of the previous page, or "" on the first.
func (p pages) Before() string {
	if p.Page <= 1 {
		return ""
	}
	return p.at(p.Page - 1)
}

// After returns the URL of the next page, or "" on the last.
func (p pages) After() string {
	if p.Page*perPage >= p.Total {
		return ""
	}
	return p.at(p.Page + 1)
}

func (p pages) at(page int) string { return p.with("page", strconv.Itoa(page)) }
