package main

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// mostStatic is nearly the length of the longest path that a static site takes.
const mostStatic = 8180

const headsApp = `app: heads
components:
  locked: {static: plain, http: locked.test/, basic-auth: logins}
  plain: {static: plain, http: "*.plain.test/", rate-limit: 100000/s}
  rules: {static: rules, http: rules.test/}
`

// longHeads measures what a visitor without a login can make a node compute with one request. Each
// head nearly fills the limit. The sites have a thousand logins, and a thousand rules of each kind.
func longHeads(b *bench) {
	c := b.product.Form(b, 1, "--ingress-trusted-proxy", "127.0.0.0/8", "--ingress-log", "json")
	c.OmitLogs()
	n := c.Any()
	numbered := func(format string) string {
		var all strings.Builder
		for number := range 1000 {
			fmt.Fprintf(&all, format, number)
		}
		return all.String()
	}
	dir := b.TempDir()
	for name, content := range map[string]string{
		"wasmatrix.yaml": headsApp, "plain/index.html": strings.Repeat("hello", 10_000), "rules/index.html": "hello",
		"rules/_redirects": numbered("/old id=%d /\n") + numbered("/:language/old%d /\n") + numbered("/*/part%d/* /\n"),
		"rules/_headers":   numbered("/*.type%d\n  X-Type: known\n"),
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			b.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	n.JSON(new(any), "secret", "set", "logins", numbered("user%d:a-long-password\n"))
	n.JSON(new(any), "deploy", "--yes", dir)

	full := func(text string) string { return strings.Repeat(text, 60_000/len(text)) }
	password := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("user1:"+full("x")[:44_000])) + "\r\n"
	for _, h := range []struct{ what, host, target, fields string }{
		{"a short request", "a.plain.test", "/", ""},
		{"a path of many segments", "locked.test", full("/a"), ""},
		{"a path with many ..", "locked.test", full("/a/.."), ""},
		{"a path with many accents", "a.plain.test", "/e" + full("%CC%81")[:3*mostStatic], ""},
		{"a query with many escapes", "locked.test", "/?" + full("%41&"), ""},
		{"a host of many labels", full("a.") + "plain.test", "/", ""},
		{"a long password", "locked.test", "/", password},
		{"many headers", "locked.test", "/", strings.Repeat("Cf-Access_"+full("a")[:110]+": a\r\n", 490)},
		{"many options of the connection", "locked.test", "/", "Connection: " + full("a,") + "\r\n"},
		{"many protocols", "locked.test", "/", "Connection: upgrade\r\nUpgrade: " + full(", ") + "a\r\n"},
		{"many proxies", "locked.test", "/", "X-Forwarded-For: " + full("127.0.0.1,") + "127.0.0.1\r\n"},
		{"many cookies", "locked.test", "/", "Cookie: " + full("a=b;") + "\r\n"},
		{"a long state of a trace", "locked.test", "/", "Traceparent: 00-" + full("1")[:32] + "-" + full("1")[:16] + "-01\r\n" +
			"Tracestate: " + full("a=b,") + "\r\n"},
		{"many ranges", "a.plain.test", "/", "Range: bytes=" + full("0-0,") + "\r\n"},
		{"many encodings and tags", "a.plain.test", "/", "Accept-Encoding: " + full("a,")[:30_000] + "\r\nIf-None-Match: " +
			full(`"a",`)[:30_000] + "\r\n"},
		{"rules, and a short path", "rules.test", "/a", ""},
		{"rules, and a long segment", "rules.test", "/" + full("a")[:mostStatic], ""},
		{"rules, and many segments", "rules.test", full("/part")[:mostStatic], ""},
		{"rules, and a path with the texts of all", "rules.test", (numbered("/old%d") + full("a"))[:mostStatic], ""},
		{"rules, and a long query", "rules.test", "/old?" + full("name=value&"), ""},
	} {
		head := "GET " + h.target + " HTTP/1.1\r\nHost: " + h.host + "\r\n" + h.fields + "\r\n"
		status, cpu := costOfHead(b, n, head)
		report(b, fmt.Sprintf("CPU for %s, with status %d", h.what, status), cpu, 100*time.Millisecond, "")
	}
}

// costOfHead sends a request for a second. It returns the status, and the node's CPU time for each.
func costOfHead(b *bench, n *rig.Node, head string) (status int, cpu time.Duration) {
	node := observe(n)
	before, count := node.used(b), time.Duration(0)
	for began := time.Now(); time.Since(began) < time.Second; count++ {
		var err error
		if status, err = sendHead(n.Ingress(), head); err != nil {
			b.Fatalf("%.40q: %v", head, err)
		}
	}
	return status, (node.used(b) - before) / count
}

func sendHead(addr, head string) (status int, _ error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, head); err != nil {
		return 0, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, err
}
