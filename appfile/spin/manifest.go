package spin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// Manifest is the usual name of the file that describes a Spin app.
const Manifest = "spin.toml"

// Parse reads a manifest of version 2. The error is of the type [appfile.Problems].
func Parse(name string, text []byte, opts Options) (*App, error) {
	if len(text) > appfile.MaxBytes {
		return nil, appfile.Problems{{
			Place: appfile.Place{File: name, Line: 1, Column: 1}, Message: "the file is larger than 1MiB; is it Spin's manifest?",
		}}
	}
	root, err := tree.TOML(name, text)
	if err != nil {
		return nil, err
	}
	r := &reader{Options: opts}
	var app *App
	switch version := cmp.Or(root.Get("spin_manifest_version"), root.Get("spin_version")); {
	case version == nil:
		r.Reject(root.Place, "a manifest of Spin begins with `spin_manifest_version = 2`")
	case version.Text == "1":
		r.Reject(version.Place, "wasmatrix doesn't support version 1 of Spin's manifest; `spin doctor` converts it to version 2")
	case version.Text != "2":
		r.Reject(version.Place, "wasmatrix doesn't support version %.20q of Spin's manifest, only version 2", version.Text)
	default:
		app = r.app(root)
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	return app, nil
}

func (r *reader) app(root *tree.Node) *App {
	r.table(root, "spin_manifest_version", "application", "variables", "trigger", "component")
	about := r.need(root, "application", `{ name = "NAME" }`)
	r.table(about, "name", "version", "description", "authors", "targets", "trigger", "tool")
	app := &App{Name: r.text(r.need(about, "name", `"NAME"`)), Tool: r.tool(about, "private-subjects")}
	for _, settings := range r.entries(about.Get("trigger")) {
		if settings.Key == HTTP { // the settings of other types matter only with such a trigger
			r.table(settings, "base")
			app.Base = r.text(settings.Get("base"))
		}
	}
	for _, n := range r.entries(root.Get("variables")) {
		app.Variables = append(app.Variables, r.variable(n))
	}
	for _, n := range r.entries(root.Get("component")) {
		app.Components = append(app.Components, r.component(n.Key, n))
	}
	for _, triggers := range r.entries(root.Get("trigger")) {
		if triggers.Is(tree.Table) {
			r.Reject(triggers.Place, "a trigger needs double brackets: [[trigger.%.40s]]", triggers.Key)
			continue
		}
		for number, n := range r.list(triggers) {
			t := r.trigger(n)
			if inline := n.Get("component"); inline.Is(tree.Table) {
				id := cmp.Or(r.text(n.Get("id")).Value, fmt.Sprintf("%s-trigger%d", n.Key, number+1)) + "-component"
				t.Component, app.Components = Text{id, inline.Place}, append(app.Components, r.component(id, inline))
			} else {
				t.Component = r.text(inline)
			}
			app.Triggers = append(app.Triggers, t)
		}
	}
	return app
}

func (r *reader) variable(n *tree.Node) Variable {
	r.table(n, "default", "required", "secret", "description")
	v := Variable{Name: Text{n.Key, n.Place}, Secret: r.boolean(n.Get("secret"))}
	if given := n.Get("default"); given != nil {
		v.Default = new(r.text(given).Value)
	}
	if n.Is(tree.Table) && r.boolean(n.Get("required")) == (v.Default != nil) {
		r.Reject(n.Place, "variable %.40s needs either `required = true` or a default", n.Key)
	}
	return v
}

func (r *reader) trigger(n *tree.Node) Trigger {
	t := Trigger{Type: Text{n.Key, n.Place}}
	switch n.Key {
	case HTTP:
		r.table(n, "route", "component", "id", "executor", "static_response", "components", "dependencies")
		if route := r.need(n, "route", `"/..."`); route.Is(tree.Table) {
			r.table(route, "private")
			if t.Private = r.boolean(route.Get("private")); !t.Private {
				r.Reject(route.Place, "route: must be a path, or { private = true }")
			}
		} else {
			t.Route = r.text(route)
		}
		t.Wagi = r.wagi(n.Get("executor"))
	case Cron:
		r.table(n, "cron_expression", "component", "id", "components", "dependencies")
		t.Schedule = r.text(r.need(n, "cron_expression", `"0 30 4 * * *"`))
	default:
		r.Reject(n.Place, unsupportedTrigger, n.Key)
		return t
	}
	r.unsupported(n.Get("components"), "several components for one trigger", "name one with `component`")
	r.unsupported(n.Get("dependencies"), "dependencies of triggers, such as middleware", composeAdvice)
	if static := n.Get("static_response"); static != nil {
		r.Reject(static.Place, "wasmatrix doesn't support static_response; let a component answer this route")
	} else {
		r.need(n, "component", `"ID"`)
	}
	return t
}

const (
	unsupportedTrigger = "wasmatrix doesn't support %.40s triggers, only http and cron; remove the trigger"
	composeAdvice      = "compose the parts into one .wasm file first, for example with `wac plug`"
	modelAdvice        = "call a model over HTTP, and add its host to allowed_outbound_hosts"
)

// wagi reports whether the executor of a trigger is the one for CGI.
func (r *reader) wagi(executor *tree.Node) bool {
	r.table(executor, "type", "argv", "entrypoint")
	for key, usual := range map[string]string{"argv": "${SCRIPT_NAME} ${ARGS}", "entrypoint": "_start"} {
		if n := executor.Get(key); r.text(n).Value != usual {
			r.unsupported(n, "the "+key+" of an executor", "remove it")
		}
	}
	kind := r.text(r.need(executor, "type", `"wagi"`))
	if kind.Value != "" && kind.Value != "wagi" && kind.Value != "http" && kind.Value != "spin" {
		r.Reject(kind.Place, "wasmatrix doesn't support the executor %.40q, only http and wagi", kind.Value)
	}
	return kind.Value == "wagi"
}

func (r *reader) component(id string, n *tree.Node) Component {
	r.table(n, "source", "description", "variables", "environment", "files", "exclude_files", "allowed_outbound_hosts",
		"allowed_http_hosts", "key_value_stores", "sqlite_databases", "ai_models", "build", "targets", "tool", "profile",
		appfile.DependenciesKey, appfile.InheritAllKey)
	r.unsupported(n.Get("ai_models"), "ai_models", modelAdvice)
	c := Component{
		ID: Text{id, n.Place}, Source: r.source(r.need(n, "source", `"FILE.wasm"`)),
		Environment: r.pairs(n.Get("environment")), Variables: r.pairs(n.Get("variables")),
		Files: Files{Exclude: r.texts(n.Get("exclude_files"))}, Hosts: r.texts(n.Get("allowed_outbound_hosts")),
		Stores: r.texts(n.Get("key_value_stores")), Databases: r.texts(n.Get("sqlite_databases")),
		Build: r.build(n.Get("build")), Tool: r.tool(n), Dependencies: r.dependencies(n),
	}
	c.Hosts = append(c.Hosts, fromHTTPHosts(r.texts(n.Get("allowed_http_hosts")))...)
	for _, item := range r.list(n.Get("files")) {
		c.Files.Mounts = append(c.Files.Mounts, r.mount(item))
	}
	return c
}

// fromHTTPHosts converts allowed_http_hosts to outbound hosts.
func fromHTTPHosts(all []Text) (hosts []Text) {
	for _, old := range all {
		host := strings.TrimPrefix(strings.TrimPrefix(old.Value, "http://"), "https://")
		if host == "insecure:allow-all" {
			host = "*:*"
		}
		hosts = append(hosts, Text{"http://" + host, old.Place}, Text{"https://" + host, old.Place})
	}
	return hosts
}

func (r *reader) source(n *tree.Node) Source {
	switch {
	case !n.Is(tree.Table):
		file := r.text(n)
		return Source{Module: file.Value, Place: file.Place}
	case n.Get("url") != nil:
		r.table(n, "url", "digest")
		return Source{URL: r.text(n.Get("url")).Value, Digest: r.text(r.need(n, "digest", `"sha256:…"`)).Value, Place: n.Place}
	}
	r.table(n, "registry", "package", "version", "url")
	registry := r.text(r.need(n, "registry", `"HOST"`))
	name, version := r.text(r.need(n, "package", `"NAMESPACE:NAME"`)), r.text(r.need(n, "version", `"1.0.0"`))
	image, err := appfile.PackageImage(registry.Value, name.Value, version.Value)
	if err != nil && !slices.Contains([]Text{registry, name, version}, Text{}) {
		r.Reject(n.Place, "%s", err)
	}
	return Source{Module: image, Place: n.Place}
}

func (r *reader) mount(n *tree.Node) Mount {
	if !n.Is(tree.Table) {
		return Mount{Source: r.text(n)}
	}
	r.table(n, "source", "destination")
	return Mount{
		Source:      r.text(r.need(n, "source", `"DIR"`)),
		Destination: "/" + strings.TrimLeft(r.text(r.need(n, "destination", `"/"`)).Value, "/"),
	}
}

func (r *reader) build(n *tree.Node) Build {
	r.table(n, "command", "workdir", "watch")
	b := Build{Dir: r.text(n.Get("workdir")).Value, Watch: r.texts(n.Get("watch"))}
	for _, item := range r.need(n, "command", `"COMMAND"`).OneOrMore() {
		if command := r.text(item); strings.TrimSpace(command.Value) != "" {
			b.Commands, b.Place = append(b.Commands, command.Value), cmp.Or(b.Place, command.Place)
		}
	}
	return b
}
