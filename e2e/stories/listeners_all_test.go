//go:build all

package stories

import "testing"

// A release of an earlier version may have several public servers, and no PORT. Here, a file in the
// volume gives a release that has passed a second one.
func TestReleaseThatHasServedStartsWithAnUnclearListener(t *testing.T) {
	p := newProject(t)
	const server = `const serve = (port) => require('http').createServer((_, r) => r.end('port ' + port)).listen(port)
		serve(3000)
		if (require('fs').existsSync('/data/second')) serve(9090)`
	p.has("a.js", server, "second", "", "wasmatrix.yaml",
		"app: shop\ncomponents: {web: {module: a.js, process: true, volume: /data, http: /, env: V=$V}}")
	p.types("V=1 wasmatrix deploy && wasmatrix volume put shop.web second /data/second", 0, "")
	p.types("wasmatrix app restart shop", 0, "Restarted")
	p.types("V=2 "+deployUntried, 1, "was undone … ports 3000 and 9090")
	serves(t, p.node, "/", "200 port 3000")
}

func TestProcessThatFailsItsCheckIsUndone(t *testing.T) {
	p := newProject(t)
	p.has("a.js", `require('http').createServer((_, r) => r.writeHead(+process.env.STATUS).end('ok')).listen(3000)`)
	p.has("wasmatrix.yaml",
		"app: shop\ncomponents: {web: {module: a.js, process: true, http: /, http-check: /up, start-timeout: $T, env: STATUS=$S}}")
	p.types("S=200 T=1m wasmatrix deploy", 0, "") // a node's first start also compiles the library
	p.types("S=500 T=5s "+deployUntried, 1, "was undone … 500")
	serves(t, p.node, "/", "200 ok")
}
