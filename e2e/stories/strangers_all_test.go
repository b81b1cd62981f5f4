//go:build all

package stories

import "testing"

// asks returns a command that prints the response for a host name.
func (p project) asks(host string) string {
	return "curl -s -H 'Host: " + host + "' " + ingress(p.node)
}

func TestHostNameOutlastsItsAppAndARestart(t *testing.T) {
	t.Parallel()
	cluster := product.Form(t, 1)
	p := project{t, cluster.Any(), t.TempDir()}
	for app, route := range map[string]string{"toy": "/", "bank": "bank.test/api", "users": "users.internal/"} {
		p.has(app+"/public/index.html", "page of "+app,
			app+"/wasmatrix.yaml", "app: "+app+"\ncomponents: {web: {static: public, http: "+route+"}}")
		p.types("wasmatrix deploy "+app, 0, "")
	}
	p.types(p.asks("users.internal"), 0, "no route")
	p.types(p.asks("bank.test"), 0, "another app has or had this host name")
	p.types("wasmatrix app rm bank", 0, "")
	p.node.Kill()
	p.node.Restart()
	cluster.WaitFormed(1)
	serves(t, p.node, "/", "page of toy")
	p.types(p.asks("bank.test")+"/api", 0, "another app has or had this host name")
	p.has("toy/wasmatrix.yaml", "app: toy\ncomponents: {web: {static: public, http: [/, bank.test/]}}")
	p.types("wasmatrix deploy toy && "+p.asks("bank.test"), 0, "page of toy")
}

func TestWorkerKeepsWhatTheFlagsOfItsLastDeploySaid(t *testing.T) {
	p := newProject(t)
	const config = `{"name": "tool", "main": "w.js", "vars": {"MODE": "live"}`
	p.has("w.js", "export default { fetch: () => new Response('staff tool') }", "wrangler.json", config+"}")
	p.types("wasmatrix deploy --route staff.test/ --without MODE,NONE", 0, "")
	p.types("wasmatrix deploy", 1, "would get MODE, which")
	p.types("wasmatrix deploy --without MODE && wasmatrix deploy --without MODE", 0, "")
	p.types(p.asks("staff.test"), 0, "staff tool")
	p.types(p.asks("any.test"), 0, "no route")
	p.has("wrangler.json", config+`, "route": "public.test/*"}`)
	p.types("wasmatrix deploy --without MODE", 1, "would replace staff.test/")
	p.types("wasmatrix deploy --yes && wasmatrix deploy && "+p.asks("public.test"), 0, "staff tool")
}
