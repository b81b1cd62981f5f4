package bindings_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

func TestEnvFollowsTheGrants(t *testing.T) {
	p := newProviders(t, true)
	run := p.script(jstest.App{
		Source: "import { env } from 'cloudflare:workers'; globalThis.early = env.DB.prepare('SELECT 1 AS n');",
		Spec:   runtime.Spec{Env: map[string]string{"TOKEN": "secret", "BUCKET": "a variable"}},
	})
	const types = "return [env.DB, env.KV, env.QUEUE].map((binding) => typeof binding)"
	want(t, run(types), `["object","object","object"]`)
	want(t, run("return [env.TOKEN, env.BUCKET, await early.first('n')]"), `["secret","a variable",1]`)

	p.Grants = []string{"other=kv:read"}
	want(t, run(types), `["undefined","object","undefined"]`)
	want(t, run("return env.KV.get('a')"), "null")
	want(t, run("return env.KV.put('a', '')"), `Error: KV PUT failed: 403 the grant of capability "other" lacks permission kv:write`)
	wantPart(t, run("return early.first()"), "no grant of a capability of type sql")

	p.Grants = []string{"sql=sql:read"}
	want(t, run("return (await env.DB.batch([early, env.DB.prepare('WITH a AS (SELECT 2) SELECT * FROM a')])).length"), "2")
	wantPart(t, run("return env.DB.exec('CREATE TABLE t (n)')"), "lacks permission sql:write")
}

func TestListedBindingsReplaceTheDefaultOnes(t *testing.T) {
	p := newProviders(t, true)
	p.Grants = []string{"sql=sql:read,sql:write,sql:database:two", "kv=kv:read"}
	run := p.script(jstest.App{Spec: runtime.Spec{Env: map[string]string{"MODE": "secret"}}, Settings: script.Settings{
		Bindings: []script.Binding{
			{Name: "ONE", Kind: script.D1},
			{Name: "TWO", Kind: script.D1, Target: "two"},
			{Name: "THREE", Kind: script.D1, Target: "three"},
			{Name: "LIMITS", Kind: script.JSON, Target: `{"a":[1]}`},
			{Name: "MODE", Kind: script.JSON, Target: "1"},
			{Name: "AUTH", Kind: script.Service, Target: "auth"},
		},
	}})
	want(t, run("return [Object.keys(env).sort(), env.LIMITS, env.MODE]"),
		`[["AUTH","LIMITS","MODE","ONE","THREE","TWO"],{"a":[1]},"secret"]`)
	want(t, run(`await env.ONE.exec('CREATE TABLE one (n)'); await env.TWO.exec('CREATE TABLE two (n)');
		return Promise.all([env.ONE, env.TWO].map((db) => db.prepare('SELECT name FROM sqlite_schema').raw()))`),
		`[[["one"]],[["two"]]]`)
	wantPart(t, run("return env.THREE.prepare('SELECT 1').run()"), "lacks permission sql:database:three")
	wantPart(t, run("return (await env.AUTH).check()"), "env.AUTH.check is not available: services have no RPC methods")
	wantPart(t, run(`return env.ONE.exec('SELECT 1\nSELECT x')`), "Error in line 2: SELECT x: no such column")
}

func TestBindingsCannotBeUsedWhileTheScriptLoads(t *testing.T) {
	t.Parallel()
	_, err := jstest.TryStart(t, jstest.App{Source: "import { env } from 'cloudflare:workers'; await env.KV.get('a');"})
	if err == nil || !strings.Contains(err.Error(), "can't use a binding or fetch while it loads") {
		t.Errorf("got %v, want an error that names the cause", err)
	}
}

func TestAppWithClassesOfWorkersLoads(t *testing.T) {
	p := newProviders(t, false)
	server := jstest.Serve(t, jstest.App{Session: p.Session, Source: `
		import { DurableObject, WorkerEntrypoint, WorkflowEntrypoint, RpcTarget, env, waitUntil } from 'cloudflare:workers';
		import { NonRetryableError } from 'cloudflare:workflows';
		export class Room extends DurableObject {}
		export class Flow extends WorkflowEntrypoint {}
		export class Target extends RpcTarget {}
		export default class extends WorkerEntrypoint {
			async fetch() {
				waitUntil(Promise.resolve());
				return Response.json([this.env === env, typeof this.ctx.waitUntil, new NonRetryableError('').name]);
			}
		}`})
	want(t, get(t, server.URL), `[true,"function","NonRetryableError"]`)
}

// components answers for each component with what it has got.
type components struct{ native.Components }

func (components) Fetch(
	_ context.Context, service string, _ fact.Cause, r *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	header := http.Header{}
	for _, f := range r.Header {
		header.Add(f.Name, f.Value)
	}
	head := strings.NewReader(fmt.Sprintln(service, r.Method, r.URL, header.Get("Token")))
	return &capability.HTTPResponse{Status: http.StatusOK, Body: io.NopCloser(io.MultiReader(head, r.Body))}, nil
}

func TestServicePassesRequestsToItsComponent(t *testing.T) {
	p := newProviders(t, false)
	p.Grants = []string{"http=http:component:auth"}
	run := p.script(jstest.App{
		Spec:     runtime.Spec{Components: components{}},
		Settings: script.Settings{Bindings: []script.Binding{{Name: "AUTH", Kind: script.Service, Target: "auth"}}},
	})
	want(t, run("return env.AUTH.fetch('https://a.example/check?b', { method: 'PUT', headers: { token: 'c' }, body: 'd' })"),
		"auth PUT https://a.example/check?b c\nd")
}

func TestComponentsNeedAPermission(t *testing.T) {
	p := newProviders(t, false)
	run := p.script(jstest.App{Spec: runtime.Spec{Components: components{}}})
	const call = "return env.COMPONENTS['mail-out'].fetch('http://a/', { method: 'POST', body: 'b' })"
	want(t, run("return typeof env.COMPONENTS"), `"undefined"`)
	p.Grants = []string{"http=http:request,http:component:auth"}
	wantPart(t, run(call), "lacks permission http:component:mail-out")
	p.Grants = []string{"http=http:component:mail-*"}
	want(t, run(call), "mail-out POST http://a/ \nb")
	wantPart(t, run("return fetch('http://127.0.0.1:1/')"), "lacks permission http:request")
}

func TestRowsThatExceedTheMemoryAreAnError(t *testing.T) {
	run := newProviders(t, true).script(jstest.App{Spec: runtime.Spec{MemoryLimit: 16 << 20}})
	wantPart(t, run("return env.DB.prepare('SELECT zeroblob(9000000)').all()"), "or raise --memory")
}
