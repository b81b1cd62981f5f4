package spin

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	image      = "example.com/shop:1"
	webTrigger = `{"id": "t", "trigger_type": "http", "trigger_config": {"component": "web", "route": "/..."}}`
)

// locked returns an app with one component. Keys in more replace those of the app.
func locked(component, more string) string {
	return fmt.Sprintf(`{"spin_lock_version": 0, "metadata": {"name": "shop"}, "triggers": [%s],
		"components": [{"id": "web", "source": {"content_type": "application/wasm", "digest": %q}%s}]%s}`,
		webTrigger, digest, component, more)
}

func withTrigger(kind, config string) string {
	return strings.Replace(locked("", ""), webTrigger,
		fmt.Sprintf(`{"id": "t", "trigger_type": %q, "trigger_config": {%s}}`, kind, config), 1)
}

func withFiles(paths ...string) string {
	var files []string
	for _, path := range paths {
		files = append(files, fmt.Sprintf(`{"path": "%s", "digest": %q}`, path, digest))
	}
	return locked(`, "files": [`+strings.Join(files, ",")+`]`, "")
}

func translateLocked(text string, given map[string]string) (*Locked, *Translation, error) {
	app, err := ParseLocked(image, []byte(text), options(given))
	if err != nil {
		return nil, nil, err
	}
	result, err := Translate(app.App, options(given))
	return app, result, err
}

// everything lists a translation without its places.
func everything(result *Translation) (lines []string) {
	for _, c := range result.File.Components {
		for _, v := range c.Values {
			lines = append(lines, fmt.Sprintf("%s.%s %s %q", result.File.App, c.Name, v.Setting, v.Words))
		}
	}
	for _, s := range result.Secrets {
		lines = append(lines, s.Name+"="+s.Value)
	}
	return lines
}

var wholeLocked = `{"spin_lock_version": 1, "must_understand": ["host_requirements"], "host_requirements": {"later": "optional"},
"metadata": {"name": "My Shop", "version": "1.0.0", "authors": ["A"], "triggers": {"http": {"base": "/v1"}}},
"variables": {"host": {"default": "a.test"}, "key": {"secret": true}, "who": {"description": "a name"}},
"triggers": [
	{"id": "a", "trigger_type": "http", "trigger_config": {"component": "web", "route": "/users/:id", "executor": null}},
	{"id": "b", "trigger_type": "http", "trigger_config": {"component": "cgi", "route": "/...", "executor": {"type": "wagi"}}},
	{"id": "c", "trigger_type": "http", "trigger_config": {"component": "cgi", "route": {"private": true}}},
	{"id": "d", "trigger_type": "cron", "trigger_config": {"component": "web", "cron_expression": "0 30 4 * * 2"}}],
"components": [
	{"id": "web", "source": {"content_type": "application/wasm", "digest": "` + digest + `"}, "env": {"A": "1", "B": "@x"},
		"config": {"auth": "Bearer {{ key }}", "name": "{{ who }}"},
		"metadata": {"allowed_outbound_hosts": ["https://{{ host }}", "redis://b.test"], "key_value_stores": ["default"],
			"databases": ["default", "logs"], "build": {"command": "make", "workdir": "/"}}},
	{"id": "cgi", "source": {"digest": "` + digest + `"}, "metadata": {"allowed_http_hosts": ["c.test"]}}]}`

func TestLockedAppTranslatesLikeItsManifest(t *testing.T) {
	given := map[string]string{"key": "k", "who": "me"}
	want := mustTranslate(t, `spin_manifest_version = 2
application = { name = "My Shop", trigger.http.base = "/v1" }
variables = { host = { default = "a.test" }, key = { required = true, secret = true }, who = { required = true } }
[trigger]
http = [
	{ component = "web", route = "/users/:id" }, { component = "cgi", route = "/...", executor = { type = "wagi" } },
	{ component = "cgi", route = { private = true } },
]
cron = [{ component = "web", cron_expression = "0 30 4 * * 2" }]
[component.web]
source = "`+digest+`"
environment = { A = "1", B = "@x" }
variables = { auth = "Bearer {{ key }}", name = "{{ who }}" }
allowed_outbound_hosts = ["https://{{ host }}", "redis://b.test"]
key_value_stores = ["default"]
sqlite_databases = ["default", "logs"]
[component.cgi]
source = "`+digest+`"
allowed_http_hosts = ["c.test"]
`, given)
	_, got, err := translateLocked(wholeLocked, given)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(everything(got), everything(want)) || len(got.Notes) != len(want.Notes) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(everything(got), "\n"), strings.Join(everything(want), "\n"))
	}
}

func TestLockedAppOfSpin1HasABase(t *testing.T) {
	_, got, err := translateLocked(locked("", `, "metadata": {"trigger": {"type": "http", "base": "/old"}}`), nil)
	if err != nil || settings(got, "http") != "web: /old" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestLockedFilesAreInlineOrInLayers(t *testing.T) {
	sum := func(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }
	app, _, err := translateLocked(locked(fmt.Sprintf(`, "files": [{"path": "a/b", "digest": %q},
		{"path": "a/c", "inline": "aGk", "digest": %q}, {"path": "padded", "inline": "aGk="}, {"path": "empty", "inline": ""}]`,
		digest, sum("hi")), ""), nil)
	want := []LockedFile{
		{"a/b", digest, nil}, {"a/c", sum("hi"), []byte("hi")}, {"padded", sum("hi"), []byte("hi")}, {"empty", sum(""), []byte{}},
	}
	if err != nil || !reflect.DeepEqual(app.Files["web"], want) {
		t.Errorf("got %+v, %v", app, err)
	}
}

var lockedMistakes = []struct{ text, want string }{
	{"<html>", image + ": the description of the app is not JSON"},
	{"{}", "has no spin_lock_version"},
	{`{"spin_lock_version": 2, "triggers": {}}`, "doesn't support version 2"},
	{locked(`, "env": {"A": 1}`, ""), "an unexpected number at"},
	{locked("", `, "must_understand": ["colors"]`), `doesn't support "colors"`},
	{locked("", `, "host_requirements": {"local_service_chaining": "required"}`), `doesn't support "local_service_chaining"`},
	{locked(`, "host_requirements": {"middleware": "required"}`, ""), `, component "web": wasmatrix doesn't support "middleware"`},
	{locked(`, "dependencies": {"a:b": {}}`, ""), "without --compose=false"},
	{locked(`, "trigger_dependencies": {"middleware": []}`, ""), "without --compose=false"},
	{locked(`, "metadata": {"ai_models": ["llama2-chat"]}`, ""), "doesn't support ai_models"},
	{locked(`, "metadata": {"allowed_outbound_hosts": ["http://self"]}`, ""), `"web": allowed_outbound_hosts "http://self"`},
	{locked(`, "config": {"a": "{{ a }}"}`, `, "variables": {"a": {}}`), image + ": variable a is required; add --set a=VALUE"},
	{locked(`}, {"id": "web"`, ""), "two components have this id"},
	{withTrigger("redis", `"component": "web", "channel": "a"`), `, trigger "t": wasmatrix doesn't support redis triggers`},
	{withTrigger("http", `"route": "/", "static_response": {"body": "a"}`), "doesn't support static_response"},
	{withTrigger("http", `"component": "web", "route": "/", "executor": {"type": "wagi", "argv": "a"}`), "the argv of an executor"},
	{withTrigger("http", `"component": "web", "route": "/", "later": 1`), `unknown key "later"`},
	{withTrigger("http", `"component": {"source": "a.wasm"}, "route": "/"`), "component: must be text"},
	{withTrigger("http", `"component": "other", "route": "/"`), `there is no component "other"`},
	{locked(`, "source": {"source": "file:///a.wasm"}`, ""), `the module is at "file:///a.wasm", but an image may only name`},
	{locked(`, "source": {"digest": "a.wasm"}`, ""), `the module has the digest "a.wasm"`},
	{locked(`, "source": {"digest": "sha256:abab"}`, ""), `the module has the digest "sha256:abab"`},
	{locked(`, "files": [{"path": "a", "source": "file:///a"}]`, ""), `the file "a" is at "file:///a"`},
	{locked(`, "files": [{"path": "a", "digest": "sha256:../a"}]`, ""), `the file "a" has the digest`},
	{locked(`, "files": [{"path": "a", "inline": "?"}]`, ""), "is damaged"},
	{locked(`, "files": [{"path": "a", "inline": "aGk", "digest": "`+digest+`"}]`, ""), "is damaged"},
	{withFiles("../a"), "must have a relative path"},
	{withFiles("a/../../b"), "must have a relative path"},
	{withFiles("/a"), "must have a relative path"},
	{withFiles(""), "must have a relative path"},
	{withFiles("."), "must have a relative path"},
	{withFiles(`a\u0000`), "must have a relative path"},
	{withFiles(strings.Repeat("a", 256)), "a name of more than 255"},
	{withFiles(strings.Repeat("a/", 256) + "a"), "a path of more than 512 bytes"},
	{withFiles("a", "a"), "the path of another file"},
	{withFiles("a", "a/b/c"), "the path of another file"},
	{withFiles("a/b/c", "a"), "the path of another file"},
}

func TestMistakesOfLockedAppsAreNamed(t *testing.T) {
	var deep, uses []string
	for n := range 500 {
		deep, uses = append(deep, fmt.Sprint(n, strings.Repeat("/a", 250))), append(uses, fmt.Sprintf(`"v%d": "{{ a }}"`, n))
	}
	long := `, "variables": {"a": {"default": "` + strings.Repeat("a", 60_000) + `"}}`
	for _, c := range append(lockedMistakes, []struct{ text, want string }{
		{withFiles(deep...), "more than 100000 files and directories"},
		{locked(`, "config": {`+strings.Join(uses, ",")+`}`, long), "may have 128 KiB together"},
		{locked(`, "env": {"A": "`+strings.Repeat("a", 1<<20)+`"}`, ""), "may have 128 KiB together"},
	}...) {
		if _, _, err := translateLocked(c.text, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.400s\ngot %v, want %q", c.text, err, c.want)
		}
	}
}

func FuzzLockedApp(f *testing.F) {
	f.Add(wholeLocked)
	f.Add(withFiles("a/b", "c"))
	for _, c := range lockedMistakes {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		app, result, err := translateLocked(text, map[string]string{"key": "k", "who": "me"})
		if err != nil {
			problems, _ := errors.AsType[appfile.Problems](err)
			if len(problems) == 0 || !strings.HasPrefix(problems[0].String(), image) {
				t.Fatalf("an error has no place: %v", err)
			}
			return
		}
		for _, c := range result.File.Components {
			origin := result.Origins[c.Name]
			if !appfile.DigestPattern.MatchString(c.Text("module")) || c.Text("build") != "" || len(origin.Files.Mounts) > 0 {
				t.Fatalf("%+v names something outside of the image", origin)
			}
			if err := errors.Join(fact.ValidateAppName(result.File.App), fact.ValidateAppName(c.Name)); err != nil {
				t.Fatal(err)
			}
			checkOwnData(t, result.File.App, c.Get("capability").Words)
			for _, file := range app.Files[origin.ID.Value] {
				if !filepath.IsLocal(file.Path) || !appfile.DigestPattern.MatchString(file.Digest) {
					t.Fatalf("the file %+v leaves its directory", file)
				}
			}
		}
	})
}
