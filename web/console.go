package web

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// ConsolePath is where the pages begin with which operators read and change what an app owns. A
// key, the app and the name of a page follow.
const ConsolePath = "/console/"

const (
	// electionTimeout is how long calls wait for a leader, as those of a command do.
	electionTimeout = 10 * time.Second
	// changeTimeout limits a change that goes on without the browser.
	changeTimeout = 6 * time.Hour
	// maxForm limits a form without a file, in bytes.
	maxForm = 10 << 20
)

// Console holds what the console needs of its node.
type Console struct {
	// Secret returns a secret that only the voters have.
	Secret  func() []byte
	Keys    pb.KeyServiceClient
	Secrets pb.SecretServiceClient
	// Conn leads to this node. Calls without a user's token have the rights of the node.
	Conn grpc.ClientConnInterface
	// Memory is charged for the volumes that pages open.
	Memory *ram.Budget
	// Spool creates a file for an upload of some size.
	Spool func(size int64) (*os.File, error)
}

// consoleHandler returns the body of a page, or nil if it has sent another response.
type consoleHandler func(*visit) (g.Node, error)

// consolePages has the pages by their names. Only act may change anything.
var consolePages = map[string]struct {
	tab       string
	show, act consoleHandler
}{
	"tables":  {"tables", showTables, nil},
	"objects": {"tables", showObjects, nil},
	"row":     {"tables", showRow, changeRow},
	"sql":     {"tables", showSQL, runSQL},
	"csv":     {"tables", exportTable, nil},
	"dump":    {"tables", exportDatabase, nil},
	"blobs":   {"blobs", showBlobs, uploadBlob},
	"blob":    {"blobs", showBlob, deleteBlob},
	"files":   {"files", showFiles, uploadFile},
	"file":    {"files", showFile, deleteFile},
	"keys":    {"keys", showKeys, nil},
	"key":     {"keys", showKey, changeKey},
	"jobs":    {"jobs", showWork, changeJobs},
	"job":     {"jobs", showJob, nil},
	"trigger": {"jobs", showWork, triggerRun},
	"manage":  {"manage", showManage, manage},
	"restore": {"manage", showRestore, changeRestore},
	"release": {"manage", showRelease, nil},
	"secret":  {"manage", showSecret, nil},
}

// visit is one request for the console of an app.
type visit struct {
	visitor
	s     *Server
	w     http.ResponseWriter
	r     *http.Request
	ctx   context.Context //nolint:containedctx // that of the request; its calls have the user's token
	query url.Values
	app   *pb.App
}

// console serves a page. Nothing here decides what a user may do: the cluster checks and audits
// each call as it does for a command.
func (s *Server) console(w http.ResponseWriter, r *http.Request) {
	v := &visit{visitor: visitorOf(r), s: s, w: w, r: r, query: r.URL.Query()}
	v.ctx = rpc.WithToken(r.Context(), v.token)
	parts := append(strings.Split(strings.TrimPrefix(r.URL.Path, ConsolePath), "/"), "", "")
	app, page := parts[1], consolePages[parts[2]]
	handle := page.show
	if r.Method == http.MethodPost {
		handle = page.act
	}
	f := s.frame(question{path: r.URL.Path, ref: app, view: &view{name: "console", title: "App"}})
	switch app {
	case "":
		f.Title = "Console"
	case consoleOfNodes:
		f.Title, f.view.name = "Node "+plain(parts[2]), "node-console"
		handle = func(v *visit) (g.Node, error) { return drain(v, parts[2]) }
	}
	body, err := v.serve(app, handle)
	if body == nil && err == nil {
		return
	}
	status := http.StatusOK
	if f.Body = (g.Group{g.If(v.query.Has("done"), notice("good", h.Role("status"), "Done.")), body}); err != nil {
		status, f.Body = httpStatus(err), g.Group{notice("bad", h.Role("alert"), foreign(rpc.FromError(err).Message)), body}
	}
	if r.Method == http.MethodGet && page.tab == "manage" && body == nil && status >= http.StatusServiceUnavailable {
		w.Header().Set("Refresh", "2") // a page that shows progress outlasts an election
	}
	if v.app != nil {
		f.Tabs = appTabs(app, "./", page.tab)
	}
	s.writePage(w, r, status, f)
}

func (v *visit) serve(app string, handle consoleHandler) (g.Node, error) {
	if v.console(app) == "" {
		return nil, rpc.Errorf(rpc.PermissionDenied, "the console needs a token with the role operator or admin")
	}
	patient := transfer{v.r.Body, v.w}
	if err := patient.setDeadline(time.Time{}); err != nil {
		return nil, err
	}
	defer func() { _ = patient.setDeadline(time.Now().Add(transferPatience)) }() // fails only if the browser has gone
	v.r.Body = patient
	if !strings.HasPrefix(v.r.Header.Get("Content-Type"), "multipart/") {
		v.r.Body = http.MaxBytesReader(v.w, v.r.Body, maxForm)
		if err := v.r.ParseForm(); err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "read the form, which may have %s: %w", size(maxForm), err)
		}
	}
	if app == consoleOfNodes {
		return handle(v)
	}
	found, err := ask(v, v.s.cfg.Apps.ListApps, &pb.ListAppsRequest{Name: app})
	switch {
	case err != nil:
		return nil, err
	case app == "" && len(found.GetApps()) == 0:
		return empty("No apps. Deploy one with ", code("wasmatrix deploy"), "."), nil
	case app == "":
		return card("apps", "Your apps", h.Ul(g.Map(found.GetApps(), func(a *pb.App) g.Node {
			return h.Li(link("./"+url.PathEscape(a.GetName())+"/tables", foreign(a.GetName())),
				previewMark(api.FromPreview(a.GetPreview())))
		}))), nil
	case len(found.GetApps()) == 0:
		return nil, rpc.Errorf(rpc.AppNotFound, "there is no app %q that your token is for", app)
	}
	if v.app = found.GetApps()[0]; handle == nil {
		return nil, rpc.Errorf(rpc.AppNotFound, "the console has no such page")
	}
	return handle(v)
}

// ask makes a call that may be repeated.
func ask[Request, Response any](
	v *visit, call func(context.Context, Request, ...grpc.CallOption) (Response, error), req Request,
) (Response, error) {
	return rpc.Ask(v.ctx, electionTimeout, call, req)
}

// lasting returns a context for a change that goes on if the browser leaves.
func (v *visit) lasting(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	stop := context.AfterFunc(v.s.ending, cancel)
	return ctx, func() { stop(); cancel() }
}

// field returns a field of the form. Browsers send each line break as CR LF.
func (v *visit) field(name string) string {
	return strings.ReplaceAll(v.r.PostForm.Get(name), "\r\n", "\n")
}

// at returns the address of a page for the same store, with pairs of names and values.
func (v *visit) at(page string, pairs ...string) string {
	values := url.Values{}
	for pair := range slices.Chunk(append([]string{"in", v.query.Get("in")}, pairs...), 2) {
		if values.Set(pair[0], pair[1]); pair[1] == "" {
			values.Del(pair[0])
		}
	}
	return "./" + page + "?" + values.Encode()
}

// inList is like at, and keeps the filter and the page of a list of keys.
func (v *visit) inList(page string, pairs ...string) string {
	return v.at(page, append([]string{"prefix", v.query.Get("prefix"), "after", v.query.Get("after")}, pairs...)...)
}

// done leads to a page after a change, so that a reload doesn't repeat the change.
func (v *visit) done(err error, address string) (g.Node, error) {
	return v.redirect(err, address+"&done")
}

// redirect leads to another page, unless there is an error.
func (v *visit) redirect(err error, address string) (g.Node, error) {
	if err == nil {
		v.w.Header().Set("Location", address)
		v.w.WriteHeader(http.StatusSeeOther)
	}
	return nil, err
}

// underway shows what the cluster is doing, and has the browser load the page again.
func (v *visit) underway(title string, parts ...any) g.Node {
	v.w.Header().Set("Refresh", "1")
	return card("progress", plain(title), h.P(h.Role("status"), mix(parts...)),
		empty("The cluster finishes this, even if you close the page."))
}

// unconfirmed returns a page that asks a question and sends the form again, or nil if it has.
func (v *visit) unconfirmed(question, back string, details ...g.Node) g.Node {
	if v.field("confirmed") != "" {
		return nil
	}
	fields := g.Map(slices.Sorted(maps.Keys(v.r.PostForm)), func(name string) g.Node { return hidden(name, v.field(name)) })
	return card("confirm", plain(question), g.Group(details), form("", fields, answers(back)))
}

func answers(back string) g.Node {
	return mix(h.Button(h.Class("bad"), h.Name("confirmed"), h.Value("yes"), g.Text("Yes, do it")), link(back, "Cancel"))
}

// store returns the provider and the name of the database or bucket that a page is about.
func (v *visit) store() (provider, name string) {
	provider, name, _ = strings.Cut(v.query.Get("in"), "/")
	return provider, name
}

// grantedStores returns the databases or buckets that the app may use, as PROVIDER/NAME. own names
// that of a component.
func (v *visit) grantedStores(providerType string, own func(component string) string) (all []string) {
	for _, c := range v.app.GetComponents() {
		for _, grant := range c.GetSpec().GetGrants() {
			for _, permission := range grant.GetPermissions() {
				parts := append(strings.SplitN(permission, ":", 3), own(c.GetSpec().GetName()))
				if len(parts) > 2 && parts[0] == providerType && !strings.HasSuffix(parts[2], "*") {
					all = append(all, grant.GetCapabilityId()+"/"+parts[2])
				}
			}
		}
	}
	return all
}

// owns reports whether a store is named after the app, and isn't the inside of a volume.
func (v *visit) owns(name string) bool {
	return fact.NamedAfter(v.app.GetName(), name) && name != capability.CatalogOf(v.app.GetName()) &&
		!slices.ContainsFunc(v.app.GetComponents(), func(c *pb.Component) bool {
			return name == capability.VolumeOf(c.GetSpec().GetName())
		})
}

// choose selects the first store unless the address names one, and returns a form for the others.
// It returns nil if there is none.
func (v *visit) choose(label string, stores []string) g.Node {
	if v.query.Get("in") == "" && len(stores) == 0 {
		return nil
	} else if v.query.Get("in") == "" {
		v.query.Set("in", stores[0])
	}
	stores = slices.Compact(slices.Sorted(slices.Values(append(stores, v.query.Get("in")))))
	return g.Group{g.If(len(stores) > 1, filterForm(selection("in", label, v.query.Get("in"), stores...), h.Button(g.Text("Open"))))}
}
