package bindings_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestCacheOutlastsGuestsAndBelongsToOneApp(t *testing.T) {
	p := newProviders(t, false)
	run, app := p.script(jstest.App{}), p.Caller.App
	const (
		put   = "await caches.default.put('https://a.example/', new Response(body, { headers: { 'cache-control': 'max-age=600' } }));"
		match = "return (await caches.default.match('https://a.example/'))?.text()"
	)
	run("const body = 'secret';" + put)
	for caller, found := range map[capability.Caller]string{
		{App: app, Name: "worker"}:           `"secret"`,
		{App: uuid.NewString(), Name: "api"}: "null",
		{Name: app}:                          "null",
	} {
		p.Caller = caller
		want(t, run(match), found)
	}
	p.Caller = capability.Caller{App: app}
	want(t, run("const body = new ReadableStream({ pull: (c) => c.enqueue(new Uint8Array(1 << 20)) });"+put+match), "null")
}

// A page with Vary: Cookie went to all visitors.
func TestCacheKeepsThePagesOfVisitorsApart(t *testing.T) {
	run := newProviders(t, false).script(jstest.App{})
	want(t, run(`const found = [];
		for (const name of ['Cookie', 'Authorization']) {
			const of = (visitor) => new Request('https://vary.example/', { headers: visitor ? { [name]: visitor } : {} });
			const headers = { 'cache-control': 'public, max-age=600', vary: 'Accept, ' + name };
			await caches.default.put(of('ann'), new Response('page', { headers }));
			for (const visitor of ['ann', 'bob', '']) found.push(Boolean(await caches.default.match(of(visitor))));
		}
		return found`), "[true,false,false,true,false,false]")
}

func TestCacheTakesNothingBehindAClosedGate(t *testing.T) {
	p := newProviders(t, false)
	life, kill := context.WithCancel(t.Context())
	kill() // so a closed gate refuses at once
	gate := capability.NewGate(life)
	gate.OpenUntil(time.Now())
	server := jstest.Serve(t, jstest.App{
		Session: func() *capability.Session {
			s := p.Session()
			s.Gate = gate
			return s
		},
		Source: `export default { async fetch() {
			const page = new Response('early', { headers: { 'cache-control': 'max-age=600' } });
			await caches.default.put('https://gate.example/', page).catch(() => {});
			return await caches.default.match('https://gate.example/') ?? new Response('nothing');
		} }`,
	})
	want(t, get(t, server.URL), "nothing")
}
