package wrangler

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

const (
	// Component is the name of the component that answers requests.
	Component = "worker"
	// count is the number of its instances.
	count = "3"
	// memory is twice Cloudflare's limit, because a guest also holds its engine.
	memory = "256MiB" // [fact.TranslatedMemory]
	// responseTime is more than our default, because Cloudflare limits only the time for computing.
	responseTime = "2m"
	// jobTime is Cloudflare's limit for a cron trigger or a batch of messages.
	jobTime = "15m"
)

// Options describe how to read a configuration.
type Options struct {
	// Settings and Similar are required, as for app files.
	Settings []appfile.Setting
	Similar  func(word string, names []string) string
	// Environment is a key of the table env, or "" for the top level.
	Environment string
	// EnvironmentBy names the variable that has chosen it, if one has.
	EnvironmentBy string
	// Getenv returns an environment variable. It is required.
	Getenv func(name string) string
	// Local replaces the routes of the file with /, for development.
	Local bool
	// NoFetch says that the script has no handler for requests.
	NoFetch bool
	// Connects says that the script may open connections.
	Connects bool
	// HasEntrypoints says that it has classes that other Workers may call.
	HasEntrypoints bool
	// Draft says that neither the script nor the last release is known yet. What depends on them is
	// no error then.
	Draft   bool
	Earlier Earlier
	// Without names bindings and other parts to leave out.
	Without []string
	// Routes replace those of the file.
	Routes []string
	// Variables are added to those of the file, or replace them.
	Variables map[string]string
	// Rename returns the name under which the app or some data is deployed. It may be nil.
	Rename func(app, name string) string
}

// Earlier describes the last release of the app. It is empty for a new app.
type Earlier struct {
	Stores      map[string]string // as in its translation; nil if it has recorded none
	Permissions []string          // of all its components
	Routes      []string          // those that it had from Options.Routes
}

// Translation is a Worker as an app file, and what such a file can't say. Its paths are relative to
// the configuration.
type Translation struct {
	File   *appfile.File
	Bundle Bundle
	// Scripts has the settings of each component that runs the bundle, by name.
	Scripts   map[string]script.Settings
	Assets    *Assets // nil if there are none
	Databases []Database
	// HasObjects says that the app has classes of Durable Objects. The objects of DeletedClasses,
	// which have no app, should be deleted.
	HasObjects     bool
	DeletedClasses []fact.Class
	// BuildDir is where the build command runs.
	BuildDir string
	// Secrets are the names of the variables that secrets must provide, with their places.
	Secrets map[string]appfile.Place
	// Stores is the record of the names of databases and buckets, for the next translation.
	Stores map[string]string
	// Bound has a binding for each database and bucket, by the permission that names it.
	Bound map[string]string
	// Producers has the queues that the app sends to, by binding.
	Producers map[string]capability.QueueName
	// OtherRoutes are those that aren't from the file: Options.Routes, or else the earlier ones.
	OtherRoutes []string
	// DroppedRoutes are the earlier ones that the routes of the file replace.
	DroppedRoutes []string
	// UsualRoute says that the app has the route / without asking for it.
	UsualRoute bool
	// Unwanted has the names of Options.Without and of the key wasmatrix, and LeftOut those of them
	// that the file has.
	Unwanted, LeftOut []string
	Notes             []appfile.Problem // about what the user may not expect
}

// Bundle says how the source becomes a script.
type Bundle struct {
	Define, Alias                     map[string]string
	TSConfig, JSXFactory, JSXFragment string
	Rules                             []Rule
	DropNames                         bool // keep_names is false
}

// Rule says how files are imported.
type Rule struct {
	Type  string
	Globs []string
}

type translator struct {
	appfile.Report
	Options
	Translation

	app      string     // as the file names it
	config   *tree.Node // with the keys of the chosen environment
	flags    []string   // of compatibility
	shared   appfile.Component
	settings script.Settings
	tool     []appfile.Value
	names    map[string]appfile.Place // of the properties of env
	missing  []lack
}

// Translate converts a configuration. The error is of the type [appfile.Problems].
func Translate(name string, text []byte, opts Options) (*Translation, error) {
	root, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	t := &translator{Options: opts, names: map[string]appfile.Place{}}
	t.config = t.environment(root)
	if err := t.Err(); err != nil {
		return nil, err
	}
	t.File, t.Scripts = &appfile.File{App: appfile.FitName(t.need(t.config, "name"))}, map[string]script.Settings{}
	if name := strings.TrimSpace(t.Getenv(nameVariable)); name != "" && appfile.FitName(name) != t.File.App {
		t.File.App = appfile.FitName(name)
		t.note(t.config.Place, "$%s names the app %s", nameVariable, t.File.App)
	}
	t.app = t.File.App
	t.File.App = t.deployed(t.app)
	t.Stores, t.Bound, t.Producers = map[string]string{}, map[string]string{}, map[string]capability.QueueName{}
	t.flags = t.texts(t.config.Get("compatibility_flags"))
	t.readTool()
	t.readBuild()
	t.readAssets()
	switch main, pages := t.config.Get("main"), t.config.Get("pages_build_output_dir"); {
	case t.text(main) != "":
		t.readScript(main)
		t.addHandler()
		t.addCrons()
		t.addConsumers()
	case t.Assets != nil:
		t.addSite()
	case pages != nil:
		t.Reject(pages.Place, "wasmatrix runs Workers, and not Pages; name the directory in assets, and a script in main")
	case t.config.Get("assets") == nil:
		t.Reject(t.config.Place, "the file has neither main nor assets, so nothing would run; name the script in main")
	}
	if len(t.File.Components)+len(t.Problems)+len(t.missing) == 0 {
		t.Reject(cmp.Or(t.config.Get("workers_dev"), t.config).Place,
			"the Worker has no route, cron trigger or consumer, so nothing would run; --route publishes it")
	}
	t.checkAssigned()
	t.rejectAccess()
	t.noteWithoutEffect()
	t.rejectLacking()
	if err := t.Err(); err != nil {
		return nil, err
	}
	return &t.Translation, nil
}

// deployed returns the name that the app or some data has in the cluster.
func (t *translator) deployed(name string) string {
	if t.Rename == nil {
		return name
	}
	return t.Rename(t.app, name)
}

func (t *translator) note(at appfile.Place, format string, args ...any) {
	if len(t.Notes) < appfile.MaxProblems {
		t.Notes = append(t.Notes, appfile.Problem{Place: at, Message: fmt.Sprintf(format, args...)})
	}
}

// The settings of app files that the key wasmatrix may have.
var (
	routeSettings = []string{
		"http", "count", "http-check", "http-max-body", "start-timeout", "header", "basic-auth", "rate-limit", "constraint",
	}
	requestSettings = []string{"http-reuse", "warm", "run-timeout"}
	guestSettings   = []string{"memory", "cpu", "cpu-hard", "fuel", "constraint", "capability"}
)

func (t *translator) readTool() {
	n := t.config.Get("wasmatrix")
	known := slices.Concat(routeSettings, requestSettings, guestSettings, []string{"route", "without", "data", "private-subjects"})
	for _, e := range t.entries(n) {
		if !slices.Contains(known, e.Key) && len(t.Problems) < appfile.MaxProblems {
			t.Reject(e.Place, "unknown key %.40q in wasmatrix%s", e.Key, t.suggest(e.Key, known))
		}
	}
	for _, s := range t.Settings {
		given := n.Get(s.Name)
		if route := n.Get("route"); s.Name == "http" && route != nil {
			if given != nil {
				t.Reject(route.Place, "route and http mean the same; remove one of them")
			}
			given = route
		}
		if given != nil {
			t.tool = append(t.tool, appfile.Value{Setting: s.Name, Words: given.Words(s, &t.Report), Place: given.Place})
		}
	}
	if given := n.Get("private-subjects"); given != nil {
		if given.Kind != tree.Bool {
			t.Reject(given.Place, "private-subjects must be true or false")
		}
		t.File.PrivateSubjects = new(given.Text == "true")
	}
	for _, names := range n.Get("without").OneOrMore() {
		t.Without = slices.Concat(t.Without, strings.Fields(strings.ReplaceAll(t.text(names), ",", " ")))
	}
	t.Unwanted = slices.Compact(slices.Sorted(slices.Values(t.Without)))
}

func (t *translator) readBuild() {
	build := t.config.Get("build")
	t.table(build, "command", "cwd", "watch_dir", "upload")
	command := t.text(build.Get("command"))
	if strings.TrimSpace(command) == "" {
		return
	}
	t.BuildDir = t.text(build.Get("cwd"))
	t.shared.Add("build", build.Get("command").Place, command)
	for _, dir := range build.Get("watch_dir").OneOrMore() {
		t.shared.Add("watch", dir.Place, path.Clean(t.text(dir)))
	}
}

// readScript reads what all components with a guest have in common.
func (t *translator) readScript(main *tree.Node) {
	if !slices.Contains(strings.Fields(".js .mjs .cjs .jsx .ts .mts .cts .tsx"), strings.ToLower(path.Ext(main.Text))) {
		t.Reject(main.Place, "main %.80q: wasmatrix runs Workers in JavaScript or TypeScript; name such a file, or build the app first",
			main.Text)
	}
	t.shared.Add("module", main.Place, main.Text)
	t.shared.AddDefault("memory", main.Place, memory)
	t.Bundle = Bundle{
		Define: t.pairs(t.config.Get("define")), Alias: t.pairs(t.config.Get("alias")), TSConfig: t.text(t.config.Get("tsconfig")),
		JSXFactory: t.text(t.config.Get("jsx_factory")), JSXFragment: t.text(t.config.Get("jsx_fragment")),
		DropNames: isFalse(t.config.Get("keep_names")),
	}
	for _, rule := range t.list(t.config.Get("rules")) {
		t.table(rule, "type", "globs", "fallthrough")
		t.Bundle.Rules = append(t.Bundle.Rules, Rule{Type: t.need(rule, "type"), Globs: t.texts(rule.Get("globs"))})
	}
	t.Secrets = map[string]appfile.Place{}
	t.readBindings()
	t.readObjects()
	t.readProducts()
	t.readVariables()
	t.allowConnections()
	t.readFlags()
}

// readVariables passes text in the environment, and other values in the script's settings.
func (t *translator) readVariables() {
	size := 0
	for _, v := range t.entries(t.config.Get("vars")) {
		if _, replaced := t.Variables[v.Key]; replaced || !t.claim(v.Key, v.Place) {
			continue
		}
		if v.Is(tree.String) {
			size += len(v.Key) + len(v.Text)
			t.shared.Add("env", v.Place, v.Key+"="+v.Text)
		} else {
			t.bind(v.Key, script.JSON, string(v.AppendJSON(nil)))
		}
	}
	if size > fact.MaxSpecBytes {
		t.Reject(t.config.Get("vars").Place, "vars: the text may have %d KiB together; import long values from files",
			fact.MaxSpecBytes>>10)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Variables)) {
		if t.isHyperdrive(name) || t.claim(name, t.config.Place) {
			t.shared.Add("env", t.config.Place, name+"="+t.Variables[name])
		}
	}
	t.table(t.config.Get("secrets"), "required")
	for _, secret := range t.list(t.config.Get("secrets").Get("required")) {
		if _, given := t.Variables[t.text(secret)]; !given && !t.leftOut(secret.Text) {
			t.Secrets[secret.Text] = secret.Place
		}
	}
}

// addHandler adds the component that answers requests.
func (t *translator) addHandler() {
	c := t.component(Component, t.config.Get("main").Place)
	c.Add("count", c.Place, count)
	c.Add("run-timeout", c.Place, responseTime)
	switch called := t.HasObjects || t.HasEntrypoints || !t.NoFetch; {
	case t.addRoutes(&c, true):
	case called && (t.HasObjects || !t.leftOut(Component)):
		c.Values = slices.DeleteFunc(c.Values, func(v appfile.Value) bool { return v.Setting == "http" })
		c.Add("http", c.Place, fact.Internal+"/")
	default:
		for _, b := range t.settings.Bindings {
			if b.Kind == script.Service {
				t.note(t.names[b.Name], "requests to %.40s fail unless the app has a route", b.Name)
			}
		}
		return
	}
	t.complete(c, slices.Concat(routeSettings, requestSettings, guestSettings))
	t.Scripts[c.Name] = t.settings
}

// addSite adds the component of an app that has only assets.
func (t *translator) addSite() {
	c := t.component(Component, t.Assets.Place)
	c.Add("static", c.Place, t.Assets.Dir)
	c.Add("count", c.Place, count)
	if t.addRoutes(&c, false) {
		t.complete(c, routeSettings)
	}
}

// component returns a component with the settings that all have.
func (t *translator) component(name string, at appfile.Place) appfile.Component {
	c := appfile.Component{Name: appfile.FitName(name), Place: at}
	for _, v := range t.shared.Values {
		v.Words = slices.Clip(v.Words)
		c.Values = append(c.Values, v)
	}
	return c
}

// complete adds some settings of the key wasmatrix, and puts a component into the app file.
func (t *translator) complete(c appfile.Component, settings []string) {
	for _, v := range t.tool {
		if slices.Contains(settings, v.Setting) && v.Setting != "http" {
			c.Apply(v, t.Settings)
		}
	}
	switch {
	case len(t.File.Components) == fact.MaxComponents:
		t.Reject(t.config.Place, "the app has more than %d cron triggers and consumers", fact.MaxComponents-1)
	case slices.ContainsFunc(t.File.Components, func(other appfile.Component) bool { return other.Name == c.Name }):
		t.Reject(c.Place, "there is already a component %s; remove one of them", c.Name)
	default:
		t.File.Components = append(t.File.Components, c)
	}
}

// Assets are the static files of a Worker.
type Assets struct {
	Dir     string
	Place   appfile.Place
	Routing fact.AssetRouting
	Bound   bool // the script has a binding for them
}

func (t *translator) readAssets() {
	n := t.config.Get("assets")
	if !t.is(n, tree.Table) {
		return
	}
	t.table(n, "directory", "binding", "html_handling", "not_found_handling", "base_path", "run_worker_first",
		"experimental_serve_directly")
	if t.text(n.Get("directory")) == "" {
		t.Reject(n.Place, "directory is missing in assets; if Vite or another tool sets it, build the app first")
		return
	}
	routing := fact.AssetRouting{
		HTMLHandling:     cmp.Or(t.text(n.Get("html_handling")), fact.HTMLHandlings[0]),
		NotFoundHandling: cmp.Or(t.text(n.Get("not_found_handling")), fact.NotFoundHandlings[0]),
		BasePath:         strings.TrimSuffix(path.Clean("/"+t.text(n.Get("base_path"))), "/"),
		Navigation:       t.applies(navigation),
	}
	switch first, directly := n.Get("run_worker_first"), n.Get("experimental_serve_directly"); {
	case first.Is(tree.List):
		routing.WorkerFirst = t.texts(first)
	case t.is(first, tree.Bool) && first.Text == "true", t.is(directly, tree.Bool) && directly.Text == "false":
		routing.WorkerFirst = []string{"/*"}
	}
	if err := routing.Validate(); err != nil {
		key := strings.Fields(err.Error())[0]
		t.Reject(cmp.Or(n.Get(key), n).Place, "%s", err)
	}
	t.Assets = &Assets{Dir: path.Clean(n.Get("directory").Text), Place: n.Get("directory").Place, Routing: routing}
}
