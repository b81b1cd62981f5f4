//go:build all

package stories

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestAppsCallEachOther(t *testing.T) {
	t.Parallel()
	p := project{t, product.Form(t, 2).Any(), t.TempDir()}
	const grant = `capability: {http: ["http:app:Users"]}`
	p.has("users/wasmatrix.yaml", "app: Users\ncomponents: {api: {module: a.js, http: internal, "+grant+"}}",
		"users/a.js", `export default { async fetch(r) {
			if (r.url.endsWith('/circle')) return fetch(r.url).catch((e) => new Response(e.message));
			return new Response([r.headers.get('wasmatrix-caller'), r.headers.get('x-request-id'), r.url, await r.text()].join(' ')) } }`,
		"wasmatrix.yaml", `app: shop
components:
  script: {module: a.js, http: /script, `+grant+`}
  barred: {module: a.js, http: /barred, capability: {http: ["http:app:other"]}}
  public: {module: users/a.js, http: /public}
  node: {module: server.js, process: true, http: /node, `+grant+`}
  loop: {module: loop.js, process: true, http: /loop, capability: {http: ["http:app:shop"]}}
  go: {module: ./caller, process: true, http: /go, `+grant+`}`,
		"a.js", `export default { fetch: (r) => fetch('http://users.internal' + new URL(r.url).pathname,
			{ method: 'POST', body: 'body', headers: { 'wasmatrix-caller': 'admin' } }).catch((e) => new Response(e.message)) }`,
		"server.js", `const http = require('http');
			http.createServer((r, w) => http.get('http://users.internal/', { headers: { 'x-request-id': r.headers['x-request-id'] } },
				(got) => got.pipe(w)).on('error', (e) => w.end(e.message))).listen(3000)`,
		"loop.js", `require('http').createServer(async (r, w) =>
			w.end(await fetch('http://shop.internal/loop').then((got) => got.text(), (e) => e.message))).listen(3000)`,
		"caller/go.mod", "module caller\n\ngo 1.24\n",
		"caller/main.go", `package main
			import ("fmt"; "io"; "net/http"; "strings")
			func main() { http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				out, _ := http.NewRequestWithContext(r.Context(), "POST", "http://users.internal/", strings.NewReader("body"))
				out.Header.Set("X-Request-Id", r.Header.Get("X-Request-Id"))
				resp, err := http.DefaultClient.Do(out)
				if err != nil { fmt.Fprint(w, err); return }
				io.Copy(w, resp.Body) })) }`)
	p.types("wasmatrix deploy users && wasmatrix deploy --timeout 10m", 0, "calls to the app other fail")
	curl := "curl -s -H 'X-Request-Id: mine' -H 'Wasmatrix-Caller: forged' " + ingress(p.node)
	for rest, want := range map[string]string{
		"/script": "^shop.script mine http://users.internal/script body$",
		"/node":   "^shop.node mine http://users.internal/ $", "/go": "^shop.go mine http://users.internal/ body$",
		"/public": "^ mine ", "/barred": "grant http:app:users", "/script/circle": "16 components wait for each other",
		"/loop":                       "256 calls of this instance wait",
		"/ -H 'Host: users.internal'": "no route", "/ -H 'Host: Users@internal'": "no route|Bad Request",
	} {
		p.types(curl+rest, 0, want)
	}
	p.types("wasmatrix capability revoke shop.script http && "+curl+"/script", 0, "no grant")
}

func TestComponentsStreamToOtherApps(t *testing.T) {
	caller := guest.ComponentC(t, "../../runtime/testdata/components/fetch.c")
	p := newProject(t)
	p.has("wasmatrix.yaml", "app: echo\ncomponents: {api: {module: a.js, http: internal}}", "a.js", `export default {
		fetch: async (r) => new Response(await r.text(), { headers: { 'x-asked': r.headers.get('wasmatrix-caller') } }) }`)
	p.types("wasmatrix deploy && wasmatrix run --attach --name task --capability http=http:app:echo "+caller+
		" -- PUT echo.internal / "+strings.Repeat("x", 1000), 0, "asked: task\nbody: 1000000, end: 1")
}
