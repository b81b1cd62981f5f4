package spin

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/wasmatrix/wasmatrix/appfile"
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
	root, err := load(name, text)
	if err != nil {
		return nil, err
	}
	r := &reader{Options: opts}
	var app *App
	switch version := cmp.Or(root.get("spin_manifest_version"), root.get("spin_version")); {
	case version == nil:
		r.reject(root.place, "a manifest of Spin begins with `spin_manifest_version = 2`")
	case version.text == "1":
		r.reject(version.place, "wasmatrix doesn't support version 1 of Spin's manifest; `spin doctor` converts it to version 2")
	case version.text != "2":
		r.reject(version.place, "wasmatrix doesn't support version %.20q of Spin's manifest, only version 2", version.text)
	default:
		app = r.app(root)
	}
	if err := r.err(); err != nil {
		return nil, err
	}
	return app, nil
}

func (r *reader) app(root *node) *App {
	r.table(root, "spin_manifest_version", "application", "variables", "trigger", "component")
	about := r.need(root, "application", `{ name = "NAME" }`)
	r.table(about, "name", "version", "description", "authors", "targets", "trigger", "tool")
	app := &App{Name: r.text(r.need(about, "name", `"NAME"`)), Tool: r.tool(about)}
	for _, settings := range r.entries(about.get("trigger")) {
		if settings.key == HTTP { // the settings of other types matter only with such a trigger
			r.table(settings, "base")
			app.Base = r.text(settings.get("base"))
		}
	}
	for _, n := range r.entries(root.get("variables")) {
		app.Variables = append(app.Variables, r.variable(n))
	}
	for _, n := range r.entries(root.get("component")) {
		app.Components = append(app.Components, r.component(n.key, n))
	}
	for _, triggers := range r.entries(root.get("trigger")) {
		if triggers.is(unstable.Table) {
			r.reject(triggers.place, "a trigger needs double brackets: [[trigger.%.40s]]", triggers.key)
			continue
		}
		for number, n := range r.list(triggers) {
			t := r.trigger(n)
			if inline := n.get("component"); inline.is(unstable.Table) {
				id := cmp.Or(r.text(n.get("id")).Value, fmt.Sprintf("%s-trigger%d", n.key, number+1)) + "-component"
				t.Component, app.Components = Text{id, inline.place}, append(app.Components, r.component(id, inline))
			} else {
				t.Component = r.text(inline)
			}
			app.Triggers = append(app.Triggers, t)
		}
	}
	return app
}

func (r *reader) variable(n *node) Variable {
	r.table(n, "default", "required", "secret", "description")
	v := Variable{Name: Text{n.key, n.place}, Secret: r.boolean(n.get("secret"))}
	if given := n.get("default"); given != nil {
		v.Default = new(r.text(given).Value)
	}
	if n.is(unstable.Table) && r.boolean(n.get("required")) == (v.Default != nil) {
		r.reject(n.place, "variable %.40s needs either `required = true` or a default", n.key)
	}
	return v
}

func (r *reader) trigger(n *node) Trigger {
	t := Trigger{Type: Text{n.key, n.place}}
	switch n.key {
	case HTTP:
		r.table(n, "route", "component", "id", "executor", "static_response", "components", "dependencies")
		if route := r.need(n, "route", `"/..."`); route.is(unstable.Table) {
			r.table(route, "private")
			if t.Private = r.boolean(route.get("private")); !t.Private {
				r.reject(route.place, "route: must be a path, or { private = true }")
			}
		} else {
			t.Route = r.text(route)
		}
		t.Wagi = r.wagi(n.get("executor"))
	case Cron:
		r.table(n, "cron_expression", "component", "id", "components", "dependencies")
		t.Schedule = r.text(r.need(n, "cron_expression", `"0 30 4 * * *"`))
	default:
		r.reject(n.place, unsupportedTrigger, n.key)
		return t
	}
	r.unsupported(n.get("components"), "several components for one trigger", "name one with `component`")
	r.unsupported(n.get("dependencies"), "dependencies of triggers, such as middleware", composeAdvice)
	if static := n.get("static_response"); static != nil {
		r.reject(static.place, "wasmatrix doesn't support static_response; let a component answer this route")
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
func (r *reader) wagi(executor *node) bool {
	r.table(executor, "type", "argv", "entrypoint")
	for key, usual := range map[string]string{"argv": "${SCRIPT_NAME} ${ARGS}", "entrypoint": "_start"} {
		if n := executor.get(key); r.text(n).Value != usual {
			r.unsupported(n, "the "+key+" of an executor", "remove it")
		}
	}
	kind := r.text(r.need(executor, "type", `"wagi"`))
	if kind.Value != "" && kind.Value != "wagi" && kind.Value != "http" && kind.Value != "spin" {
		r.reject(kind.Place, "wasmatrix doesn't support the executor %.40q, only http and wagi", kind.Value)
	}
	return kind.Value == "wagi"
}

func (r *reader) component(id string, n *node) Component {
	r.table(n, "source", "description", "variables", "environment", "files", "exclude_files", "allowed_outbound_hosts",
		"allowed_http_hosts", "key_value_stores", "sqlite_databases", "ai_models", "build", "targets", "tool", "profile",
		"dependencies", "dependencies_inherit_configuration")
	r.unsupported(n.get("dependencies"), "dependencies of components", composeAdvice)
	r.unsupported(n.get("ai_models"), "ai_models", modelAdvice)
	c := Component{
		ID: Text{id, n.place}, Source: r.source(r.need(n, "source", `"FILE.wasm"`)),
		Environment: r.pairs(n.get("environment")), Variables: r.pairs(n.get("variables")),
		Files: Files{Exclude: r.texts(n.get("exclude_files"))}, Hosts: r.texts(n.get("allowed_outbound_hosts")),
		Stores: r.texts(n.get("key_value_stores")), Databases: r.texts(n.get("sqlite_databases")),
		Build: r.build(n.get("build")), Tool: r.tool(n),
	}
	c.Hosts = append(c.Hosts, fromHTTPHosts(r.texts(n.get("allowed_http_hosts")))...)
	for _, item := range r.list(n.get("files")) {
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

var (
	packageName  = regexp.MustCompile(`^[a-z0-9-]+:[a-z0-9-]+$`)
	exactVersion = regexp.MustCompile(`^\d+\.\d+\.\d+([-+][\w.+-]+)?$`)
)

func (r *reader) source(n *node) Source {
	switch {
	case !n.is(unstable.Table):
		file := r.text(n)
		return Source{Module: file.Value, Place: file.Place}
	case n.get("url") != nil:
		r.table(n, "url", "digest")
		return Source{URL: r.text(n.get("url")).Value, Digest: r.text(r.need(n, "digest", `"sha256:…"`)).Value, Place: n.place}
	}
	r.table(n, "registry", "package", "version", "url")
	registry := r.text(r.need(n, "registry", `"HOST"`))
	name, version := r.text(r.need(n, "package", `"NAMESPACE:NAME"`)), r.text(r.need(n, "version", `"1.0.0"`))
	if name != (Text{}) && !packageName.MatchString(name.Value) {
		r.reject(name.Place, "package %.80q: write NAMESPACE:NAME, in lower case", name.Value)
	}
	tag := strings.TrimPrefix(version.Value, "=")
	if version != (Text{}) && !exactVersion.MatchString(tag) {
		r.reject(version.Place, "version %.40q: write one exact version, such as 1.2.0", version.Value)
	}
	repository, tag := strings.Replace(name.Value, ":", "/", 1), strings.ReplaceAll(tag, "+", "_") // as wkg names its images
	return Source{Module: "oci://" + registry.Value + "/" + repository + ":" + tag, Place: n.place}
}

func (r *reader) mount(n *node) Mount {
	if !n.is(unstable.Table) {
		return Mount{Source: r.text(n)}
	}
	r.table(n, "source", "destination")
	return Mount{
		Source:      r.text(r.need(n, "source", `"DIR"`)),
		Destination: "/" + strings.TrimLeft(r.text(r.need(n, "destination", `"/"`)).Value, "/"),
	}
}

func (r *reader) build(n *node) Build {
	r.table(n, "command", "workdir", "watch")
	b := Build{Dir: r.text(n.get("workdir")).Value, Watch: r.texts(n.get("watch"))}
	for _, item := range oneOrMore(r.need(n, "command", `"COMMAND"`)) {
		if command := r.text(item); strings.TrimSpace(command.Value) != "" {
			b.Commands, b.Place = append(b.Commands, command.Value), cmp.Or(b.Place, command.Place)
		}
	}
	return b
}
