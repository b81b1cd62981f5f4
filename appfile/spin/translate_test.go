package spin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// start is a manifest of eight lines that ends in the table of its component.
const start = `spin_manifest_version = 2
[application]
name = "shop"
[[trigger.http]]
route = "/..."
component = "web"
[component.web]
source = "web.wasm"
`

var digest = "sha256:" + strings.Repeat("ab", 32)

func options(given map[string]string) Options {
	same := func(word string) (string, error) { return word, nil }
	return Options{
		Settings: []appfile.Setting{
			{Name: "count", Read: same}, {Name: "memory", Read: same}, {Name: "warm", Kind: appfile.List, Read: same},
			{Name: "capability", Kind: appfile.PairLists},
		},
		Lookup: func(name string) (string, bool) {
			value, ok := given[name]
			return value, ok
		},
		Similar: func(word string, names []string) string {
			if slices.Contains(names, word+"s") {
				return word + "s"
			}
			return ""
		},
	}
}

func translate(text string, given map[string]string) (*Translation, error) {
	opts := options(given)
	app, err := Parse(Manifest, []byte(text), opts)
	if err != nil {
		return nil, err
	}
	return Translate(app, opts)
}

func mustTranslate(t *testing.T, text string, given map[string]string) *Translation {
	t.Helper()
	result, err := translate(text, given)
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	return result
}

// settings lists one setting of all components.
func settings(result *Translation, setting string) string {
	var all []string
	for _, c := range result.File.Components {
		all = append(all, c.Name+": "+c.Text(setting))
	}
	return strings.Join(all, "; ")
}

// matches reports whether a result is as wanted. "error: TEXT" wants an error that contains TEXT.
func matches(got string, err error, want string) bool {
	if text, wrong := strings.CutPrefix(want, "error: "); wrong {
		return err != nil && strings.Contains(err.Error(), text)
	}
	return err == nil && got == want
}

func changed(old, replacement string) string { return strings.Replace(start, old, replacement, 1) }

func cron(component, expression string) string {
	return fmt.Sprintf("[[trigger.cron]]\ncomponent = %q\ncron_expression = %q\n", component, expression)
}

var translations = []struct{ manifest, setting, want string }{
	{start, "module", "web: web.wasm"},
	{start, "count", "web: 3"},
	{start, "capability", "web: "},
	{start, "env", "web: WASMATRIX_SPIN_ROUTES=/... WASMATRIX_SPIN=shop"},
	{"\ufeff" + strings.ReplaceAll(changed("= 2", `= "2"`), "\n", "\r\n"), "http", "web: /"},
	{changed("/...", "/"), "http", "web: =/"},
	{changed("/...", "hello/"), "http", "web: =/hello"},
	{changed("/...", "/api/*"), "http", "web: /api"},
	{changed("/...", "/users/:id/posts"), "http", "web: =/users/*/posts"},
	{changed("/...", "/:user/..."), "http", "web: =/*/..."},
	{start + "[application.trigger.http]\nbase = '/v1/'", "http", "web: /v1"},
	{start + "[[trigger.http]]\nroute = '/a'\ncomponent = 'web'", "http", "web: / =/a"},
	{start + "[[trigger.http]]\nroute = '/a'\ncomponent = { source = 'a.wasm' }", "module",
		"web: web.wasm; http-trigger2-component: a.wasm"},
	{start + "[[trigger.http]]\nid = 'a'\nroute = '/*'\n[trigger.http.component]\nsource = 'a.wasm'", "http", "a-component: /"},
	{start + "[[trigger.http]]\nroute = { private = true }\ncomponent = { source = 'a.wasm' }", "http", "web: /"},
	{changed(`component = "web"`, "component = 'web'\nexecutor = { type = 'wagi' }"), "http", "web: /"},
	{changed(`"web.wasm"`, "{ url = 'https://a.test/a.wasm', digest = '"+strings.ToUpper(digest)+"' }"), "module",
		"web: " + digest},
	{changed(`"web.wasm"`, "{ registry = 'r.test', package = 'a:b', version = '1.0.0+x' }"), "module",
		"web: oci://r.test/a/b:1.0.0_x"},
	{start + "environment = { A = '$B {{ c }}' }", "env", "web: WASMATRIX_SPIN_ROUTES=/... WASMATRIX_SPIN=shop A=$B {{ c }}"},
	{start + "key_value_stores = ['default']", "capability", "web: kv=kv:read,kv:write,kv:delete,kv:bucket:shop.default"},
	{start + "sqlite_databases = ['default', 'b']", "capability",
		"web: sql=sql:read,sql:write sql=sql:read,sql:write,sql:database:shop.b"},
	{start + "allowed_http_hosts = ['a.test']", "capability",
		"web: http=http:request,http:domain:a.test:80,http:domain:a.test:443"},
	{start + "build = { command = ['a', 'b'], workdir = 'w/' }", "build", "web: a; b (in w)"},
	{start + "build = { command = 'a', workdir = 'w' }", "watch", "web: w"},
	{start + "build = { command = 'a', workdir = 'w', watch = ['src/**/*.rs', 'C.toml', '*.py'] }", "watch",
		"web: w/src w/C.toml w"},
	{start + cron("web", "0 0 4 * * *") + cron("web", "@daily"), "schedule", "web: ; web-cron1: 0 4 * * *; web-cron2: @daily"},
	{start + "[component.job]\nsource = 'j.wasm'\n" + cron("job", "@daily"), "count", "web: 3; job: "},
	{start + "tool.other = { a = 1 }\n[application.tool.wasmatrix]\ncount = 5\n" + cron("web", "@daily"), "count",
		"web: 5; web-cron1: "},
	{start + "tool.wasmatrix.memory = '1GiB'\n[application.tool.wasmatrix]\nmemory = '2GiB'", "memory", "web: 1GiB"},
	{start + "tool.wasmatrix.host = 'a.test'\n[[trigger.http]]\nroute = '/a'\ncomponent = 'web'", "http",
		"web: a.test/ a.test=/a"},
	{start + "tool.wasmatrix.capability = { db = ['sql:read', 'sql:write'] }", "capability", "web: db=sql:read db=sql:write"},
}

func TestManifestBecomesAnAppFile(t *testing.T) {
	for _, c := range translations {
		if got := settings(mustTranslate(t, c.manifest, nil), c.setting); got != c.want {
			t.Errorf("%s\n%s is %q, want %q", c.manifest, c.setting, got, c.want)
		}
	}
}

var mistakes = []struct{ manifest, want string }{
	{"", "1:1: a manifest of Spin begins with"},
	{changed("= 2", `= "1"`), "1:1: wasmatrix doesn't support version 1 "},
	{changed("= 2", "= 3"), `1:1: wasmatrix doesn't support version "3"`},
	{changed(`"shop"`, "shop"), "put quotes around text"},
	{changed(`"shop"`, "“shop”"), "curly quotes"},
	{changed("shop", "sh\xffp"), "3:11: this character is not UTF-8"},
	{start + "source = 'again'", "9:1: invalid TOML: key source is already defined"},
	{changed(`name = "shop"`, ""), "2:2: name is missing"},
	{changed("[[trigger.http]]", "[trigger.http]"), "4:10: a trigger needs double brackets"},
	{changed(`= "web"`, `= "api"`), `6:1: there is no component "api"; add [component.api]`},
	{changed("/...", "/a/.../b"), "5:1: route"},
	{changed(`"/..."`, "{ private = true }"), "all routes are private"},
	{changed(`component = "web"`, "static_response = { status_code = 404 }"), "6:1: wasmatrix doesn't support static_response"},
	{changed(`component = "web"`, "component = 'web'\nexecutor = { type = 'wagi', argv = 'a' }"),
		"7:29: wasmatrix doesn't support the argv"},
	{start + "[[trigger.redis]]\nchannel = 'a'\ncomponent = 'web'", "9:3: wasmatrix doesn't support redis triggers"},
	{start + "[[trigger.mqtt]]", "9:3: wasmatrix doesn't support mqtt triggers"},
	{start + "[component.web.dependencies]\n'a:b' = '1.0.0'", "10:1: dependency a:b: add `registry`"},
	{start + "dependencies = { a = { component = 'b' } }", `there is no component "b"; add [component.b]`},
	{start + "dependencies = { a = { component = 'web' } }", "component web has dependencies itself"},
	{start + "ai_models = ['llama']", "9:1: wasmatrix doesn't support ai_models"},
	{start + "key_value_store = ['default']", `9:1: unknown key "key_value_store"; did you mean "key_value_stores"?`},
	{start + "key_value_stores = 'default'", "9:1: key_value_stores: must be a list in [ ], not text in quotes"},
	{start + "key_value_stores = [\n'default',\n'*']", `11:1: label "*"`},
	{start + "sqlite_databases = ['a,sql:database:other']", "9:21: label"},
	{start + "environment = { PORT = 80 }", "9:17: PORT: must be text in quotes"},
	{start + "environment = { WASMATRIX_SPIN = 'other' }", "9:17: environment: wasmatrix uses the name"},
	{start + "files = ['../a/*']", "9:10: files \"../a/*\": a pattern must be below the manifest"},
	{start + "files = [{ source = 'a', destination = '../..' }]", "must not contain .."},
	{start + "exclude_files = ['[a']", "9:18: exclude_files \"[a\": the pattern is invalid"},
	{start + "variables = { a = '{{ b }}' }", `9:15: there is no variable "b"`},
	{start + "variables = { a = '{{ b' }", "9:15: {{ is not closed"},
	{start + "variables = { A = 'b' }", `9:15: variable "A": want lower-case`},
	{start + "[variables]\nb = {}", "10:1: variable b needs either"},
	{start + "variables.a = '{{ b }}'\n[variables]\nb.required = true",
		"11:1: variable b is required; add --set b=VALUE, or set SPIN_VARIABLE_B"},
	{start + "allowed_outbound_hosts = ['https://{{b}}']\n[variables]\nb = { required = true, secret = true }",
		"9:27: the value of the secret"},
	{changed(`"web.wasm"`, "{ url = 'https://a.test/a.wasm' }"), "8:1: digest is missing"},
	{changed(`"web.wasm"`, "{ url = 'https://a.test/a.wasm', digest = 'ab' }"), "8:1: source: the digest must be"},
	{changed(`"web.wasm"`, "{ url = 'file:///a.wasm', digest = '"+digest+"' }"), "8:1: source: the url must begin"},
	{changed(`"web.wasm"`, "{ package = 'a:b', version = '1.0.0' }"), "8:1: registry is missing"},
	{changed(`"web.wasm"`, "{ registry = 'r.test', package = 'a:b', version = '^1' }"), "one exact version"},
	{start + cron("web", "* * * * *"), `11:1: cron_expression "* * * * *": want second, minute`},
	{start + "[component.web-cron1]\nsource = 'a'\n" + cron("web", "@daily") + cron("web-cron1", "@daily"),
		"two components would have"},
	{start + "tool.wasmatrix.module = 'a'", `9:16: unknown key "module"`},
}

func TestMistakesAndMissingFeaturesAreNamedWithTheirLine(t *testing.T) {
	for _, c := range mistakes {
		_, err := translate(c.manifest, nil)
		if problems, _ := errors.AsType[appfile.Problems](err); len(problems) != 1 || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\ngives: %v\nwant only: %s", c.manifest, err, c.want)
		}
	}
}

func TestGrantsAreNoWiderThanTheAllowedHosts(t *testing.T) {
	const some = "http=http:request,http:domain:"
	for hosts, want := range map[string]string{
		"https://A.test/":                some + "a.test:443",
		"http://*.a.test:8080":           some + "*.a.test:8080",
		"http://[::1]":                   some + "[::1]:80",
		"http://localhost:*":             some + "localhost",
		"http://a.test:80..82":           some + "a.test:80,http:domain:a.test:81",
		"https://*:*":                    some + "*:443",
		"https://*:* http://*:*":         "http=http:request",
		"*://*:*":                        "tcp=tcp:connect:*:* http=http:request",
		"http://*:* http://db:81":        some + "db:81,http:domain:*:80,http:domain:*:443",
		"*://a.test:99":                  "tcp=tcp:connect:a.test:99 " + some + "a.test:99",
		"redis://cache":                  "tcp=tcp:connect:cache:6379",
		"postgres://db.test":             "db.test=sql:read,sql:write",
		"https://{{empty}} {{empty}}":    "",
		"https://{{host}}":               some + "a.test:443",
		"a.test":                         "error: write SCHEME://HOST",
		"http://self":                    "error: service chaining",
		"http://*.spin.internal":         "error: service chaining",
		"mqtt://a.test":                  "error: doesn't support MQTT",
		"*://10.0.0.0/8:*":               "error: ranges of addresses",
		"https://a.test/path":            "error: without a user, a password or a path",
		"redis://me:hunter2@a.test:6379": `error: "…@a.test:6379": write only`,
		"postgres://*:*":                 "error: name one server",
		"*://a.test":                     "error: no usual port",
		"http://a.test:1..1000":          "error: 1 to 100 ports",
		"http://a.test,b.test":           "error: want a host such as",
	} {
		result, err := translate(start+"allowed_outbound_hosts = ['"+strings.ReplaceAll(hosts, " ", "', '")+"']\n"+
			"[variables]\nempty.default = ''\nhost.default = 'a.test'", nil)
		if text, wrong := strings.CutPrefix(want, "error: "); wrong != (err != nil) || wrong && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %s", hosts, err, want)
		} else if !wrong && settings(result, "capability") != "web: "+want {
			t.Errorf("%s: %s, want %s", hosts, settings(result, "capability"), want)
		}
	}
}

func TestSecretVariablesStayOutOfTheSettings(t *testing.T) {
	result := mustTranslate(t, start+`[component.web.variables]
plain = "{{ user }}@{{host}}"
whole = "{{ token }}"
mixed = "{{ user }}:{{ password }}"
usual = "{{ fallback }}"
[variables]
user = { default = "me" }
host = { default = "a" }
unused = { required = true }
token = { required = true, secret = true }
password = { default = "none", secret = true }
fallback = { default = "public", secret = true }`, map[string]string{"host": "{{ user }}", "password": "hunter2"})
	c := result.File.Components[0]
	env := []string{
		"SPIN_VARIABLE_PLAIN=me@{{ user }}", "SPIN_TEMPLATE_MIXED={{ user }}:{{ password }}", "SPIN_VALUE_USER=me",
		"SPIN_VARIABLE_USUAL=public",
	}
	if got := c.Get("env").Words[2:]; !slices.Equal(got, env) {
		t.Errorf("env is %q, want %q", got, env)
	}
	if got, want := c.Text("secret"), "SPIN_VARIABLE_WHOLE=shop.token SPIN_VALUE_PASSWORD=shop.password"; got != want {
		t.Errorf("secret is %q, want %q", got, want)
	}
	if s := result.Secrets; len(s) != 2 || s[0].Value != "" || s[1].Name != "shop.password" || s[1].Value != "hunter2" {
		t.Errorf("the secrets are %+v", s)
	}
}

func TestSchedulesKeepTheirTimes(t *testing.T) {
	for expression, want := range map[string]string{
		"0 30 4 * * *":            "30 4 * * *",
		"00 1/2 11,12 5-10 * ? *": "1/2 11,12 5-10 * *",
		"0 0 0 * * 1":             "0 0 * * 0",
		"0 0 0 * * 2-6/2,7":       "0 0 * * 1-5/2,6",
		"0 0 0 * March Monday":    "0 0 * mar mon",
		"1/2 * * * * *":           "@every 2s",
		"* * * * * *":             "@every 1s",
		"@Hourly":                 "@hourly",
		"*/7 * * * * *":           "error: these seconds",
		"*/0 * * * * *":           "error: these seconds",
		"30 0 4 * * *":            "error: these seconds",
		"0 0 0 * * * 2030":        "error: years",
		"0 0 0 1 * MON":           "error: a day together with a weekday",
		"0 0 0 * * 0":             "error: from 1 for Sunday",
		"0 61 0 * * *":            "error: above maximum",
	} {
		got, err := convertSchedule(expression)
		if !matches(got, err, want) {
			t.Errorf("%q is %q, %v; want %q", expression, got, err, want)
		}
	}
}

func TestDifferentNamesStayDifferent(t *testing.T) {
	long, seen := strings.Repeat("a", 40), map[string]bool{}
	for _, name := range []string{"my-app", "my app", "my.app", "商店", "店", long, long + "b", "_"} {
		valid := appfile.FitName(name)
		if err := fact.ValidateAppName(valid); err != nil || seen[valid] {
			t.Errorf("%q becomes %q: %v", name, valid, err)
		}
		seen[valid] = true
	}
	if !seen["my-app"] {
		t.Error("a valid name has changed")
	}
}

func TestWhatDoesNotRunGetsANote(t *testing.T) {
	result := mustTranslate(t, start+"[[trigger.http]]\nroute = '/*'\ncomponent = { source = 'a.wasm' }", nil)
	want := "spin.toml:5:1: this route gets no requests, because the one in line 10 has the same paths\n" +
		"spin.toml:7:12: component web is not deployed, because nothing triggers it"
	if got := appfile.Problems(result.Notes).Error(); got != want {
		t.Errorf("the notes are\n%s\nwant\n%s", got, want)
	}
}

func FuzzManifest(f *testing.F) {
	for _, c := range translations {
		f.Add(c.manifest)
	}
	for _, c := range mistakes {
		f.Add(c.manifest)
	}
	f.Add(start + "allowed_outbound_hosts = ['*://*.a.test:1..3', 'mysql://b', 'https://*:*']\n" + cron("web", "1/2 * * * * *"))
	f.Fuzz(func(t *testing.T, text string) {
		result, err := translate(text, nil)
		if err != nil {
			problems, _ := errors.AsType[appfile.Problems](err)
			if len(problems) == 0 || slices.ContainsFunc(problems, func(p appfile.Problem) bool { return p.Place.Line < 1 }) {
				t.Fatalf("an error has no place: %v", err)
			}
			return
		}
		for _, c := range result.File.Components {
			if err := errors.Join(fact.ValidateAppName(result.File.App), fact.ValidateAppName(c.Name)); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(text, "wasmatrix") {
				checkOwnData(t, result.File.App, c.Get("capability").Words)
			}
		}
	})
}

// checkOwnData fails if grants are invalid, or reach the data of another app.
func checkOwnData(t *testing.T, app string, grants []string) {
	t.Helper()
	for _, word := range grants {
		g, err := capability.ParseGrant(word)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range g.GetPermissions() {
			parts := strings.SplitN(p, ":", 3)
			if err := capability.ValidatePermission(parts[0], p); err != nil {
				t.Fatal(err)
			}
			if (parts[1] == "bucket" || parts[1] == "database") && (!strings.HasPrefix(parts[2], app+".") || strings.Contains(p, "*")) {
				t.Fatalf("%s is not data of %s", p, app)
			}
		}
	}
}

func TestDependenciesKeepTheirMeaning(t *testing.T) {
	result := mustTranslate(t, start+`dependencies_inherit_configuration = true
build.command = "make web"
[component.web.dependencies]
"a:all" = { path = "a.wasm" }
"a:none" = { version = "=1.0.0", registry = "example.com", inherit_configuration = false }
"a:some" = { component = "lib", inherit_configuration = ["files"] }
"a:empty" = { path = "a.wasm", inherit_configuration = [] }
[component.lib]
source = "lib.wasm"
build.command = "make lib"`, nil)
	var got []string
	for _, d := range result.File.Components[0].Dependencies {
		got = append(got, d.Module+" "+strings.Join(d.Inherits, ","))
	}
	if want := "a.wasm all; oci://example.com/a/none:1.0.0 ; lib.wasm files; a.wasm "; strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := settings(result, "build"); got != "web: make lib and make web" || len(result.Notes) > 0 {
		t.Errorf("builds %q, with the notes %v", got, result.Notes)
	}
}
