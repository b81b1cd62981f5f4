package wrangler

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// start is a configuration of two lines.
const start = "name = \"shop\"\nmain = \"src/index.ts\"\n"

func translate(text string, opts Options) (*Translation, error) {
	same := func(word string) (string, error) { return word, nil }
	opts.Settings = []appfile.Setting{
		{Name: "count", Read: same}, {Name: "memory", Read: same}, {Name: "http", Kind: appfile.List, Read: same},
		{Name: "capability", Kind: appfile.PairLists},
	}
	if opts.Getenv == nil {
		opts.Getenv = func(string) string { return "" }
	}
	opts.Similar = func(word string, names []string) string {
		if slices.Contains(names, word+"s") {
			return word + "s"
		}
		return ""
	}
	if strings.HasPrefix(text, "{") {
		return Translate("w.jsonc", []byte(text), opts)
	}
	return Translate("w.toml", []byte(text), opts)
}

// describe returns a line for each fact of a translation.
func describe(t *Translation) (lines []string) {
	lines = append(lines, "app "+t.File.App, fmt.Sprint("bundle ", t.Bundle))
	for _, c := range t.File.Components {
		for _, v := range c.Values {
			lines = append(lines, fmt.Sprintf("%s %s: %s", c.Name, v.Setting, strings.Join(v.Words, " ")))
		}
		s := t.Scripts[c.Name]
		lines = append(lines, strings.ReplaceAll(fmt.Sprintf("%s bindings: %v", c.Name, s.Bindings), " 0}", "}"), // no delay
			fmt.Sprintf("%s consumer: %v", c.Name, s.Consumer),
			fmt.Sprintf("%s node %t, cron %q", c.Name, s.Node, s.Cron))
	}
	for _, d := range t.Databases {
		lines = append(lines, "migrate "+d.Name+" with "+d.Dir, "pattern "+d.Pattern+", table "+d.Table)
	}
	if t.Assets != nil {
		lines = append(lines, fmt.Sprint("assets ", t.Assets.Dir, " ", t.Assets.Routing))
	}
	for name := range t.Secrets {
		lines = append(lines, "secret "+name)
	}
	for _, note := range t.Notes {
		lines = append(lines, "note "+note.String())
	}
	return lines
}

const hourly = `triggers.crons = ["0 * * * *"]`

const environments = start + `route = "example.com/*"
vars = {A = "top"}
triggers.crons = ["0 * * * *"]
kv_namespaces = [{binding = "TOP"}]
[env.staging]
routes = ["staging.example.com/*"]
vars = {B = "own"}
[env.live]
name = "store"
`

// translations have lines that the description must have, or with a ! what no line may contain.
var translations = []struct {
	name, text string
	opts       Options
	want       []string
}{
	{"defaults", start + "account_id = \"1\"\n[observability]\nenabled = true", Options{}, []string{
		"app shop", "worker module: src/index.ts", "worker http: /", "worker count: 3", "worker capability: http=http:request",
		"worker bindings: []", `worker node false, cron ""`, "!note",
	}},
	{"bundle", start + `compatibility_flags = ["nodejs_compat"]
		define = {DEBUG = "false"}
		alias = {a = "./b"}
		rules = [{type = "Text", globs = ["**/*.md"], fallthrough = true}]
		build = {command = "make", watch_dir = ["src", "lib/"]}`, Options{}, []string{
		"bundle {map[DEBUG:false] map[a:./b]    [{Text [**/*.md]}] false}", `worker node true, cron ""`, "worker build: make",
		"worker watch: src lib",
	}},
	{"variables", `{"name": "shop", "main": "a.js", "secrets": {"required": ["KEY", "GIVEN"]},
		"vars": {"TEXT": "a b", "N": 5, "LIST": [{"a": null}], "OLD": 1}}`,
		Options{Variables: map[string]string{"OLD": "new", "GIVEN": ""}}, []string{
			"worker env: TEXT=a b GIVEN= OLD=new", `worker bindings: [{N json 5} {LIST json [{"a":null}]}]`, "secret KEY", "!secret GIVEN",
		}},
	{"data", start + `d1_databases = [{binding = "LOGS", migrations_dir = "sql"}, {binding = "DB", database_name = "${NAME}"}]
		kv_namespaces = [{binding = "A", id = "<ID>"}, {binding = "B", id = "<ID>"}]
		r2_buckets = [{binding = "FILES", bucket_name = "f"}, {binding = "SAME", bucket_name = "f"}]
		services = [{binding = "SELF", service = "shop"}]
		version_metadata.binding = "V"`, Options{}, []string{
		"worker bindings: [{LOGS d1 shop.LOGS} {DB d1 shop} {A kv shop.A} {B kv shop.B} {FILES r2 shop.FILES} {SAME r2 shop.FILES} " +
			"{SELF service worker} {V version }]",
		"worker capability: http=http:request sql=sql:read,sql:write,sql:database:shop.LOGS sql=sql:read,sql:write " +
			"kv=kv:read,kv:write,kv:delete,kv:bucket:shop.A kv=kv:read,kv:write,kv:delete,kv:bucket:shop.B " +
			"blob=blob:read,blob:write,blob:delete,blob:bucket:shop.FILES http=http:component:worker",
		"migrate shop.LOGS with sql", "migrate shop with migrations",
	}},
	{"one database gets the usual migrations", start + `d1_databases = [{binding = "A"}, {binding = "B"}]`, Options{}, []string{
		"migrate shop.A with migrations", "!migrate shop.B",
	}},
	{"crons", start + `triggers.crons = ["*/5 * * * *", "0 4 * * 1,3-7/2", "0 0 * jan WED"]`, Options{}, []string{
		"cron-1 schedule: */5 * * * *", "cron-2 schedule: 0 4 * * 0,2-6/2", `cron-2 node false, cron "0 4 * * 1,3-7/2"`,
		"cron-3 schedule: 0 0 * jan WED", "cron-1 run-timeout: 15m", "!cron-1 http:",
	}},
	{"queues", start + `queues.producers = [{binding = "Q", queue = "mail"}]
		queues.consumers = [{queue = "mail", retry_delay = "30", max_concurrency = 2}, {queue = "b", max_retries = 0}]`, Options{},
		[]string{
			"worker bindings: [{Q queue mail}]", "queue-mail queue: mail", "queue-mail attempts: 4", "queue-mail backoff: 30s",
			"queue-mail concurrency: 2", "queue-b attempts: 1", "worker capability: http=http:request queue=queue:send",
		}},
	{"long retry_delay", start + `queues.consumers = [{queue = "a", retry_delay = 600}]`, Options{Without: []string{"retry_delay"}},
		[]string{"queue-a backoff: 60s"}},
	{"batches", start + `queues.producers = [{binding = "Q", queue = "a", delivery_delay = 9}]
		queues.consumers = [{queue = "a", max_batch_size = "3", dead_letter_queue = "b"}, {queue = "b", max_batch_timeout = 1}]`,
		Options{}, []string{"worker bindings: [{Q queue a 9}]", "queue-a consumer: {3 5 b}", "queue-b consumer: {10 1 }", "!note"}},
	{"products", start + `hyperdrive = [{binding = "PG", id = "1", localConnectionString = "postgres://localhost/a"}]
		ratelimits = [{name = "L", namespace_id = 7, simple = {limit = 5, period = "60"}}]
		images.binding = "I"`, Options{Connects: true}, []string{
		"worker bindings: [{PG hyperdrive } {L ratelimit 5 60 7} {I absent Cloudflare Images}]", "secret PG", "!localhost",
		"worker capability: http=http:request tcp=tcp:connect:*:*",
	}},
	{"a script with few hosts gets no others", start + `wasmatrix.capability.http = ["http:request", "http:domain:a.com"]`,
		Options{Connects: true}, []string{"!tcp"}},
	{"routes", start + `routes = ["A.com/*", "https://b.com/api/*", "*c.com/x*", "d.com/only", {pattern = "e.com", custom_domain = true},
		{pattern = "f.com", custom_domain = true, enabled = false}, {pattern = "*.g.com/*", zone_name = "g.com"}]`, Options{}, []string{
		"worker http: a.com/ b.com/api c.com/x *.c.com/x d.com=/only e.com/ *.g.com/",
	}},
	{"other routes", start + `route = "${HOST}"`, Options{Routes: []string{"mine.com/"}}, []string{"worker http: mine.com/"}},
	{"assets", start + `compatibility_date = "2025-04-01"
		assets = {directory = "./public/", binding = "ASSETS", run_worker_first = true, not_found_handling = "404-page"}`, Options{},
		[]string{"assets public {auto-trailing-slash 404-page  [/*] true}", "worker bindings: [{ASSETS assets }]"}},
	{"only assets", `{"name": "My Site", "assets": {"directory": "dist"}, "route": "a.com"}`, Options{}, []string{
		"worker static: dist", "worker http: a.com/", "assets dist {auto-trailing-slash none  [] false}", "!module", "!capability",
	}},
	{"top level", environments, Options{}, []string{
		"app shop", "worker env: A=top",
		"note w.toml:7:2: the top level of the file is used; --environment chooses one of staging, live",
	}},
	{"environment", environments, Options{Environment: "staging"}, []string{
		"app shop-staging", "worker env: B=own", "worker http: staging.example.com/", "cron-1 schedule: 0 * * * *",
		"worker bindings: []",
		"note w.toml:6:1: environments don't inherit kv_namespaces; if staging needs them, repeat them there",
	}},
	{"named environment", environments, Options{Environment: "live"}, []string{"app store", "worker http: example.com/", "!A=top"}},
	{"left out", start + "ai.binding = \"AI\"\nd1_databases = [{binding = \"DB\"}]\nkv_namespaces = [{binding = \"KV\"}]",
		Options{Without: []string{"AI", "KV", "migrations"}}, []string{"worker bindings: [{DB d1 shop}]", "!kv:", "!migrate"}},
	{"written by a build", `{"name": "shop", "main": "index.js", "durable_objects": {"bindings": []}, "unsafe": {}, "future": [],
		"definedEnvironments": [], "triggers": {}, "site": null, "queues": {"producers": [], "consumers": []}}`, Options{},
		[]string{"!note"}},
	{"migrations", start + `d1_databases = [{binding = "DB", migrations_dir = "./db/", migrations_pattern = "db/*/a.sql",
		migrations_table = "applied"}]`, Options{}, []string{"pattern */a.sql, table applied"}},
	{"private", start + "workers_dev = false\n[env.live]\n" + hourly, Options{Environment: "live"}, []string{
		"worker http: @internal/", "!worker http: /",
	}},
	{"no handler", start + hourly, Options{NoFetch: true}, []string{"!worker http", "!note"}},
	{"earlier route", start, Options{Earlier: Earlier{Routes: []string{"a.com/"}}}, []string{"worker http: a.com/", "!note"}},
	{"access in development", start + "access.dev.aud = 'a'", Options{Local: true}, []string{"!note"}},
	{"access that is off", start + "access.enabled = false", Options{}, []string{"!note"}},
	{"without access", start + "access.enabled = true", Options{Without: []string{"access"}}, []string{"!note"}},
	{"node by date", start + `compatibility_date = "2026-08-04"`, Options{}, []string{`worker node true, cron ""`}},
	{"date with slashes", start + `compatibility_date = "2026/1/15"`, Options{},
		[]string{"!node true", `note w.toml:3:1: compatibility_date "2026/1/15" is read as 2026-01-15`}},
	{"no node", start + "compatibility_date = '2026-08-04'\ncompatibility_flags = ['no_nodejs_compat']", Options{},
		[]string{"!node true", "!note"}},
	{"without effect", start + "cache.enabled = true\nlogpush = false\ncompatibility_flags = ['url_original']", Options{}, []string{
		"note w.toml:3:1: cache has no effect: each request reaches the script", "!logpush",
		"note w.toml:5:24: the flag url_original has no effect: all scripts get the same APIs",
	}},
	{"variables of wrangler", start, Options{Getenv: func(string) string { return "node" }}, []string{
		"app node", "note w.toml:1:1: $WRANGLER_BUILD_PLATFORM has no effect: packages are resolved as for a browser",
	}},
	{"flags in the file", start + "ai.binding = 'AI'\nwasmatrix = {without = 'AI, B', route = 'a.com/'}", Options{},
		[]string{"worker http: a.com/"}},
	{"stages inherit no data", start + "wasmatrix = {count = 1, data.DB = 'live'}\nenv.test.d1_databases = [{binding = 'DB'}]",
		Options{Environment: "test"}, []string{"worker bindings: [{DB d1 shop-test}]", "worker count: 1"}},
	{"unknown keys", start + "var = {A = \"1\"}", Options{},
		[]string{`note w.toml:3:1: unknown key "var" is ignored; did you mean "vars"?`}},
	{"our settings", start + "triggers.crons = [\"0 * * * *\"]\nwasmatrix = {memory = \"1GiB\", count = 5, http = \"a.com/\"}",
		Options{}, []string{"worker memory: 1GiB", "cron-1 memory: 1GiB", "worker count: 5", "worker http: a.com/", "!cron-1 count"}},
}

func TestWorkersBecomeApps(t *testing.T) {
	for _, c := range translations {
		got, err := translate(c.text, c.opts)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		lines := describe(got)
		for _, want := range c.want {
			all := strings.Join(lines, "\n")
			if absent, ok := strings.CutPrefix(want, "!"); ok && strings.Contains(all, absent) || !ok && !slices.Contains(lines, want) {
				t.Errorf("%s: want %s in:\n%s", c.name, want, all)
			}
		}
	}
}

func TestNamesAreKeptUnlessTheFileSaysOtherwise(t *testing.T) {
	for line, want := range map[string]bool{"": false, "keep_names = true": false, "keep_names = false": true} {
		if got, err := translate(start+line, Options{}); err != nil || got.Bundle.DropNames != want {
			t.Errorf("%q: got %+v, %v", line, got, err)
		}
	}
}

var mistakes = map[string]string{
	`main = "a.js"`:                 `1:1: name is missing`,
	`name = "a"`:                    `1:1: the file has neither main nor assets`,
	"name = \"a\"\nmain = \"a.py\"": `2:1: main "a.py"`,
	"name = \"a\"\npages_build_output_dir = \"dist\"":                `2:1: .* not Pages`,
	start + `[kv_namespaces]` + "\nbinding = \"A\"":                  `3:2: kv_namespaces: must be a list`,
	start + `r2_buckets = [{bucket_name = "a"}]`:                     `3:15: binding is missing in r2_buckets`,
	start + `kv_namespace = [{binding = "A"}]`:                       `3:18: A: .*did you mean "kv_namespaces"`,
	start + `triggers.crons = ["0 0 * * 0"]`:                         `3:19: .*count from 1 for Sunday`,
	start + `triggers.crons = ["61 * * * *"]`:                        `3:19: cron "61 \* \* \* \*": .*59`,
	start + `triggers.crons = ["0 0 LW * *"]`:                        `(?s)3:19: cron-1: .*--without cron-1`,
	start + `route = "a.com/*/b"`:                                    `3:1: route .*only at its end`,
	start + `assets = {binding = "A"}`:                               `3:1: directory is missing`,
	start + `wasmatrix = {flavor = 1}`:                               `3:14: unknown key "flavor"`,
	start + `queues.consumers = [{queue = "a b"}]`:                   `3:22: queue "a b"`,
	start + "vars.A = 1\nr2_buckets = [{binding='A'}]":               `4:16: env.A is set twice`,
	start + `assets = {directory = ".", html_handling = "x"}`:        `3:28: html_handling "x": must be one of`,
	start + `assets = {directory = ".", run_worker_first = ["api"]}`: `3:28: run_worker_first "api"`,
	start + `access.enabled = true`:                                  `3:1: .*Cloudflare Access.*--without access`,
	start + `compatibility_date = "today"`:                           `3:1: .* is not a date`,
	start + `queues.consumers = [{queue = "a", retry_delay = 61}]`:   `3:35: retry_delay: .*60 seconds`,
	start + `exports.Flow.type = "workflow"`:                         `Flow: .*Workflows`,
	start + `exports.A.type = "durable-object"
exports.A.state = "expecting-transfer"`: `transfers: .*begin empty`,
	start + `services = [{binding = "S", service = "shop", props.a = 1}]`: `props: `,
	start + `d1_databases = [{binding = "A", database_name = "one", migrations_dir = "a"},
{binding = "B", database_name = "one", migrations_dir = "b"}]`: `4:.* into one directory`,
	start + `ai.binding = "AI"
workflows = [{binding = "FLOW", name = "flow", class_name = "Flow"}]
vectorize = [{binding = "INDEX", index_name = "index"}]
something_new = [{binding = "NEW"}]
tail_consumers = [{service = "logs"}]`: `(?s)3:4: AI: .*AI.*4:15: FLOW: .*Workflows.*5:15: INDEX: .*Vectorize.*` +
		`6:19: NEW: .*7:1: tail_consumers: .*--without AI,FLOW,INDEX,NEW,tail_consumers$`,
}

func TestMistakesHaveTheirPlace(t *testing.T) {
	for text, want := range mistakes {
		if _, err := translate(text, Options{}); err == nil || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("%s\ngot %v\nwant %s", text, err, want)
		}
	}
	_, err := translate(environments, Options{Environment: "test"})
	if err == nil || !strings.Contains(err.Error(), "has staging, live") {
		t.Errorf("an unknown environment: %v", err)
	}
}

func TestFilesOfOtherToolsAreNotTakenForWranglers(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       bool
	}{
		{"wrangler.toml", "not toml", true}, {"a/Wrangler-dev.TOML", "", true},
		{"x.jsonc", "", true}, {"prod.toml", start, true},
		{"spin.toml", "not toml", false}, {"wrangler.toml", "spin_manifest_version = 2", false},
		{"wrangler.json", `{"app": "shop"}`, false}, {"wrangler.yaml", "", false},
	} {
		if got := Is(c.name, []byte(c.text)); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func FuzzTranslationsAreValidOrRejected(f *testing.F) {
	for _, c := range translations {
		f.Add(c.text, c.opts.Environment)
	}
	for text := range mistakes {
		f.Add(text, "")
	}
	f.Fuzz(func(t *testing.T, text, environment string) {
		got, err := translate(text, Options{Environment: environment})
		if problems, ok := errors.AsType[appfile.Problems](err); ok {
			if slices.ContainsFunc(problems, func(p appfile.Problem) bool { return p.Place.Line < 1 }) {
				t.Fatalf("a mistake has no place: %v", err)
			}
			return
		} else if err != nil {
			t.Fatal(err)
		}
		if err := fact.ValidateAppName(got.File.App); err != nil || len(got.File.Components) == 0 {
			t.Fatalf("%v: %v", err, describe(got))
		}
		for _, c := range got.File.Components {
			for _, word := range c.Get("capability").Words {
				if _, err := capability.ParseGrant(word); err != nil && !strings.Contains(text, "wasmatrix") {
					t.Error(err)
				}
			}
		}
	})
}
