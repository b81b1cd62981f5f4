package ingress

import (
	"cmp"
	"math"
	"net"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxHost is the length of the longest host of a route.
const maxHost = 253

// table has all routes. It is immutable, except for the statistics of requests.
type table struct {
	term, version uint64 // of the leader that sent it
	routes        map[string]*route
	hosts         map[string]map[string][]*route // by host and prefix; the host of *.example.com is .example.com
	names         map[string]*route              // one route of each name
	apps          map[string][]*route            // in the order in which they get the calls of other apps
	targets       map[string]*target             // by instance id
	gone          map[string][]*pb.FailedRequest // of removed routes
	outdated      chan struct{}                  // closed when there is a newer table

	owners      map[string][]string // the apps that have or had a host, by the keys of hosts
	maintenance map[string]bool     // by app

	previews     map[string]bool // by the host of routes
	previewHosts []string        // as PREFIX*.DOMAIN
}

// route is a route with the instances that serve it.
type route struct {
	text    string // as users write it
	prefix  string // of all its paths
	app     string
	route   *pb.HTTPRoute
	targets []*target
	traffic *traffic
	held    heldRequests
	log     *logbook.Source // for requests that no instance got

	headers     map[string]string // of all responses
	limiter     *limiter          // nil without a rate limit
	maxBody     int64             // in bytes; 0 for the default
	maintenance bool
	process     bool // requests wait while it has no instance
	secrets     bool // its guests have some
	password    bool // its instances ask for one
}

// target is an instance.
type target struct {
	instanceID, nodeID, addr string
	app                      string
	busy                     *atomic.Int64 // requests from this node
	log                      *logbook.Source
	preview, process         bool
	maxBody                  int64 // of its routes
	// See copies.go.
	copies  []*target
	serving *atomic.Int64 // requests from all nodes
}

// newTable returns the table that a leader has sent. It keeps the counts of the previous one.
func newTable(req *pb.SetRoutesRequest, before *table, book *logbook.Book) *table {
	t := &table{
		term: req.GetFence().GetTerm(), version: req.GetVersion(), routes: map[string]*route{}, targets: map[string]*target{},
		hosts: map[string]map[string][]*route{}, names: map[string]*route{}, apps: map[string][]*route{},
		outdated: make(chan struct{}), previews: map[string]bool{}, previewHosts: req.GetPreviewHosts(),
		owners: ownersOf(req), maintenance: map[string]bool{},
	}
	for _, r := range req.GetRoutes() {
		one := &route{text: fact.RouteText(r.GetRoute()), prefix: fact.RoutePrefix(r.GetRoute()), route: r.GetRoute()}
		one.traffic, one.maintenance, one.process = before.trafficOf(one.text), r.GetMaintenance(), r.GetProcess()
		one.headers, one.limiter = r.GetHeaders(), limiterFor(r.GetRateLimit(), before.route(one.text))
		one.maxBody = int64(min(r.GetMaxBodyBytes(), math.MaxInt64))
		one.app, one.secrets, one.password = fact.AppOf(r.GetName()), r.GetSecrets(), r.GetPassword()
		others, known := t.maintenance[one.app] // while an app resumes, some of its routes serve already
		t.maintenance[one.app] = one.maintenance && (others || !known)
		one.log = book.Source(r.GetApp(), &pb.LogSource{Name: r.GetName()})
		for _, to := range r.GetTargets() {
			known := t.targets[to.GetInstanceId()]
			if known == nil {
				log := book.Source(r.GetApp(), &pb.LogSource{Name: r.GetName(), InstanceId: to.GetInstanceId(), Release: to.GetRelease()})
				known = &target{
					to.GetInstanceId(), to.GetNodeId(), to.GetRpcAddr(), one.app, new(atomic.Int64), log, r.GetPreview(), one.process,
					one.maxBody, nil, new(atomic.Int64),
				}
				if old := before.target(to.GetInstanceId()); old != nil {
					known.busy, known.serving = old.busy, old.serving
				}
				t.targets[to.GetInstanceId()] = known
			}
			one.targets = append(one.targets, known)
		}
		t.routes[one.text] = one
		if known := t.names[r.GetName()]; known == nil || len(known.targets) < len(one.targets) {
			t.names[r.GetName()] = one
		}
		if !r.GetRedirects() {
			t.apps[one.app] = append(t.apps[one.app], one)
		}
		if fact.IsInternal(r.GetRoute()) {
			continue
		}
		host := strings.TrimPrefix(r.GetRoute().GetHost(), "*")
		if r.GetPreview() {
			t.previews[host] = true
		}
		if t.hosts[host] == nil {
			t.hosts[host] = map[string][]*route{}
		}
		beside := t.hosts[host][one.prefix]
		at, _ := slices.BinarySearchFunc(beside, one, func(a, b *route) int { return fact.CompareRoutes(a.route, b.route) })
		t.hosts[host][one.prefix] = slices.Insert(beside, at, one)
	}
	for _, routes := range t.apps {
		slices.SortStableFunc(routes, func(a, b *route) int { return cmp.Or(b.rank()-a.rank(), fact.CompareRoutes(a.route, b.route)) })
	}
	t.findCopies()
	t.gone = t.removed(before)
	return t
}

// ownersOf returns the field owners of a table.
func ownersOf(req *pb.SetRoutesRequest) map[string][]string {
	owners := map[string][]string{}
	for _, former := range req.GetFormerHosts() {
		owners[strings.TrimPrefix(former.GetHost(), "*")] = former.GetApps()
	}
	for _, r := range req.GetRoutes() {
		host, app := strings.TrimPrefix(fact.URLHost(r.GetRoute()), "*"), fact.AppOf(r.GetName())
		if host != "" && !slices.Contains(owners[host], app) {
			owners[host] = append(slices.Clip(owners[host]), app)
		}
	}
	return owners
}

// rank puts internal routes before public ones, and then long prefixes before short ones.
func (r *route) rank() int {
	if fact.IsInternal(r.route) {
		return 2*fact.MaxRoutePath + len(r.prefix)
	}
	return len(r.prefix)
}

// findInApp returns the route of an app for a path, whatever its host is, or nil.
func (t *table) findInApp(app, urlPath string) *route {
	urlPath = path.Clean("/" + urlPath)
	for _, r := range t.apps[app] {
		if fact.Covers(r.route.GetPath(), urlPath) {
			return r
		}
	}
	return nil
}

// sharesApp reports whether a node serves a route of an instance's app.
func (t *table) sharesApp(nodeID, instanceID string) bool {
	to := t.target(instanceID)
	return to != nil && slices.ContainsFunc(t.apps[to.app], func(r *route) bool {
		return slices.ContainsFunc(r.targets, func(other *target) bool { return other.nodeID == nodeID })
	})
}

// trafficOf returns the traffic of a route, which is new if the table has never had the route.
func (t *table) trafficOf(text string) *traffic {
	if t != nil && t.routes[text] != nil {
		return t.routes[text].traffic
	}
	if t != nil {
		return &traffic{failures: t.gone[text]}
	}
	return &traffic{}
}

func (t *table) route(text string) *route {
	if t == nil {
		return nil
	}
	return t.routes[text]
}

func (t *table) target(instanceID string) *target {
	if t == nil {
		return nil
	}
	return t.targets[instanceID]
}

// find returns the route for a request, or nil. An exact host comes before *.example.com, and that
// before routes for all hosts. For the same host, the longest path wins. Only the apps with the
// nearest of these hosts get the request, since it carries their cookies and forms.
func (t *table) find(host, urlPath string) *route {
	host = hostName(host)
	if !strings.HasPrefix(urlPath, "/") {
		urlPath = "/" + urlPath
	}
	urlPath = path.Clean(urlPath)
	if r := below(t.hosts[host], urlPath, nil); r != nil || t.isPreviewHost(host) {
		return r
	}
	owners := t.owners[host]
	for n := max(0, len(host)-maxHost); n < len(host); n++ { // clients choose the length
		if host[n] != '.' {
			continue
		}
		if owners == nil {
			owners = t.owners[host[n:]]
		}
		if r := below(t.hosts[host[n:]], urlPath, owners); r != nil {
			return r
		}
	}
	return below(t.hosts[""], urlPath, owners)
}

// hostOf is [Server.Match] for all names that find leads to a route with a host. t may be nil.
func (t *table) hostOf(name string) string {
	if t == nil {
		return ""
	}
	if t.hosts[name] != nil && !strings.HasPrefix(name, ".") {
		return name
	}
	for n := max(0, len(name)-maxHost); n < len(name); n++ {
		if name[n] == '.' && t.hosts[name[n:]] != nil {
			return "*" + name[n:]
		}
	}
	return ""
}

// hostName returns the value of a header such as Host in the form that routes have.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.ToLower(strings.Trim(host, "[]")), ".")
}

// below returns the route of a host that fits a clean path best. Unless apps is nil, the route
// belongs to one of them. Clients choose the length of the path, so it looks only at the prefixes
// that a route can have.
func below(host map[string][]*route, urlPath string, apps []string) *route {
	for prefix := urlPath[:min(len(urlPath), fact.MaxRoutePath+1)]; len(host) > 0; {
		for _, r := range host[prefix] {
			if fact.Covers(r.route.GetPath(), urlPath) && (apps == nil || slices.Contains(apps, r.app)) {
				return r
			}
		}
		if prefix == "/" {
			break
		}
		prefix = prefix[:max(1, strings.LastIndexByte(prefix, '/'))]
	}
	return nil
}
