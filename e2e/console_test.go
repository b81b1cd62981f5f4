//go:build all

package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"html"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

var screenshots = flag.String("screenshots", "", "directory for pictures of each view of the console")

// operatorPage is a page that somebody with the role operator uses.
type operatorPage struct {
	*browser.Page
	t       *testing.T
	browser *browser.Browser
	node    *rig.Node
}

func openAsOperator(t *testing.T, n *rig.Node, path string) operatorPage {
	t.Helper()
	token, err := n.Token("operator")
	if err != nil {
		t.Fatal(err)
	}
	b := browser.Start(t)
	b.SignIn(n.HTTP(), token.Reveal())
	return operatorPage{b.Open(n.HTTP()+path, 1200, 600), t, b, n}
}

// click clicks the first link or button with a text, and waits for the next page that stays.
func (p operatorPage) click(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		find := fmt.Sprintf(`[...document.querySelectorAll("main a, main button")].find((e) => e.textContent.includes(%q))`, text)
		p.Wait(find)
		p.Do(chromedp.Evaluate[chromedp.Void]("window.left = true; " + find + ".click()"))
		p.Wait(`!window.left && document.readyState === "complete" && !document.getElementById("progress")`)
	}
}

// fill sets a field. A file gets the value as its name, and a script as its content.
func (p operatorPage) fill(name, value string) {
	p.t.Helper()
	p.Do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`{
		const [field, value, files] = [document.getElementsByName(%q)[0], %q, new DataTransfer()];
		files.items.add(new File(["<script>window.harmed = 1</script>"], value, {type: "text/html"}));
		Object.assign(field, {file: {files: files.files}, checkbox: {checked: true}}[field.type] ?? {value});
	}`, name, value)))
}

// sees waits for texts, and checks that the view is accessible and fits a phone.
func (p operatorPage) sees(view string, texts ...string) {
	p.t.Helper()
	p.Shows(texts...)
	axe, err := os.ReadFile("../web/testdata/axe/node_modules/axe-core/axe.min.js")
	if err != nil {
		p.t.Fatalf("%v: make setup installs it", err)
	}
	p.Do(chromedp.Evaluate[chromedp.Void](string(axe)))
	if found := browser.Eval[[]string](p.Page, `axe.run("main", {resultTypes: ["violations"], preload: false})
		.then((r) => r.violations.map((v) => v.id + " " + v.nodes[0].html))`); len(found) > 0 {
		p.t.Errorf("%s: %q", view, found)
	}
	for n, look := range []string{"narrow", "dark", "light"} {
		p.Do(chromedp.EmulateViewport([]int64{390, 1200, 1200}[n], 600))
		if browser.Eval[bool](p.Page, `document.documentElement.scrollWidth > innerWidth || Boolean(window.harmed)`) {
			p.t.Errorf("%s is too wide, or has run stored content", view)
		}
		if *screenshots != "" {
			p.Prefer(strings.Replace(look, "narrow", "light", 1))
			if err := os.WriteFile(filepath.Join(*screenshots, view+"-"+look+".png"), p.Screenshot(true), 0o644); err != nil {
				p.t.Fatal(err)
			}
		}
	}
}

func (p operatorPage) home() { p.Go(p.node.HTTP() + "/apps/store") }

func waitPrints(t *testing.T, n *rig.Node, pattern string, args ...string) {
	t.Helper()
	rig.Wait(t, pattern, time.Minute, func() error {
		if r := n.CLI(append(args, "-o", "table")...); !regexp.MustCompile("(?s)" + pattern).MatchString(r.Stdout + r.Stderr) {
			return fmt.Errorf("%v prints %s%s", args, r.Stdout, r.Stderr)
		}
		return nil
	})
}

//test:long
//test:nightly
func TestFaultsOfYesterdayAreFoundAndMendedInTheBrowser(t *testing.T) {
	t.Parallel()
	c := product.WithJavaScript(t).Form(t, 3)
	n := c.Followers()[0]
	tells(t, n, 0, "", "secret", "set", "store.key", "sesame-1")
	tells(t, n, 0, "", "deploy", "testdata/store")
	tells(t, n, 0, "", "deploy", "--set", "VERSION=2", "testdata/store")
	waitServes(t, n, "/products/1?password=sesame", "green")
	waitServes(t, n, "/order", "ordered")
	waitServes(t, n, "/forecast", "1000000 days")
	for _, via := range c.Nodes() {
		rig.Wait(t, "a failure", time.Minute, func() error { return answerHas(via, "/products/2", "502") })
	}
	waitPrints(t, n, "Dead jobs in queue store/mail", "status", "--check")
	waitPrints(t, n, `\n3 +\w+ +\w+ +2 +\w+ +502 GET /products/2`, "logs", "--errors", "store")
	for _, each := range c.Nodes() {
		each.Kill()
	}
	for _, each := range c.Nodes() {
		each.Restart()
	}
	rig.WaitReady(t, c.Nodes()...)
	waitPrints(t, n, `reading product 1 with \[secret\]`, "logs", "store")
	waitPrints(t, n, `^$`, "logs", "--level", "debug", "--search", "sesame", "store")

	p := openAsOperator(t, n, "/apps/store?range=1h")
	p.sees("app", "Dead jobs", "release 2", "reading product 2")
	p.mendRow()
	p.mendKey()
	p.mendJob()
	p.Go(n.HTTP() + "/apps/store?range=30d")
	p.Wait(`/last 30d: .*max [0.]*[1-9]/.test(document.querySelector(".chart").ariaLabel)`)
	p.sees("month", "30d ago")
	p.useFiles()
	p.manage()
	p.keepsOthersOut()
	if faults := p.Faults(); faults != nil {
		t.Error(faults)
	}
	var audit []byte
	for _, each := range c.Nodes() { // the node that serves a call records it
		some, _ := os.ReadFile(filepath.Join(each.DataDir, "audit.log"))
		audit = append(audit, some...)
	}
	for _, call := range []string{"DeleteBlob", "TriggerRun", "SetSecret", "StartRelease", "StartRestore", "SetMaintenance"} {
		if !regexp.MustCompile(`rig-operator.*` + call + `|` + call + `.*rig-operator`).Match(audit) {
			t.Fatalf("the audit log lacks %s: %s", call, audit)
		}
	}
}

func (p operatorPage) mendRow() {
	p.click("502 GET /products/2")
	p.sees("request", "reading product 2", "SyntaxError", "SELECT options FROM products WHERE id = ?")
	p.click("Logs")
	p.sees("logs", "200 GET /order")
	p.click("Tables")
	p.sees("tables", "Desk lamp", "CREATE TABLE products")
	p.click("price")
	p.fill("value", "2")
	p.click("Filter", "Edit")
	p.sees("row", "options")
	query(p.t, p.node, "store", "UPDATE products SET price = 5 WHERE id = 2")
	p.fill("value:options", `{"color": "blue"}`)
	p.click("Save")
	p.Shows("Save into this row?", "price: 5.0")
	p.click("Yes")
	p.Wait(`document.querySelector("[aria-sort]").textContent === "price" && document.querySelectorAll("tbody tr").length === 1`)
	waitServes(p.t, p.node, "/products/2", "blue")
	p.fill("sql", "DELETE FROM products WHERE id = 3;\nSELECT 'costs ' || price AS text FROM products")
	p.click("Run")
	p.sees("question", "Change the database?")
	p.click("Yes")
	p.sees("sql", "changed rows: 1", "costs 5.0")
}

func (p operatorPage) mendKey() {
	p.home()
	p.click("200 GET /forecast")
	p.sees("slow", "the key days is 1000000", "WHERE n < ?", "for timers")
	p.click("Keys")
	p.sees("keys", "days")
	p.click("days")
	p.sees("key", "forecast")
	p.fill("value", "30")
	p.click("Save")
	waitServes(p.t, p.node, "/forecast", "30 days")
}

func (p operatorPage) mendJob() {
	p.home()
	p.click("Jobs")
	p.sees("jobs", "mail.html is missing")
	p.click("ada@example.com")
	p.Shows("ada@example.com", "Download")
	p.click("Blobs")
	p.fill("file", "mail.html")
	p.click("Upload")
	p.sees("blob", "<script>window.harmed")
	kind := browser.Eval[string](p.Page, `fetch(location.href + "&raw").then((r) => r.headers.get("content-type"))`)
	if kind != "application/octet-stream" {
		p.t.Errorf("a stored page is sent as %s", kind)
	}
	p.click("Jobs", "Retry", "Run now", "Blobs")
	waitPrints(p.t, p.node, "mail sent", "logs", "store.mailer")
	waitPrints(p.t, p.node, "report written", "logs", "--run", "last", "store.report")
	p.sees("blobs", "text/html")
	p.click("mail.html", "Delete", "Yes")
	p.Shows("No blobs.")
}

func (p operatorPage) useFiles() {
	p.click("Files")
	p.fill("file", "--notes.txt")
	p.fill("confirmed", "")
	p.click("Upload")
	p.sees("files", "--notes.txt")
	p.click("notes.txt")
	p.Shows("<script>window.harmed")
	p.click("Delete", "Yes")
	p.Shows("No files.")
}

func (p operatorPage) manage() {
	p.click("Manage")
	p.sees("manage", "store.key")
	p.fill("name", "store.key")
	p.fill("value", "@sesame-2")
	p.fill("confirmed", "")
	p.click("Set", "Back", "Roll back", "Yes", "Back")
	waitServes(p.t, p.node, "/version", "1 @sesame-2")
	p.undoRelease()
	p.click("Start maintenance", "Yes")
	rig.Wait(p.t, "maintenance", time.Minute, func() error { return answerHas(p.node, "/", "503") })
}

// undoRelease returns to the code and the data from before a renamed column, and undoes that.
func (p operatorPage) undoRelease() {
	const zone = "Asia/Tokyo"
	p.Do(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, err := cdp.Call(ctx, at, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone})
		return err
	}))
	before, dir := time.Now().In(time.FixedZone(zone, 9*3600)), p.t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/store/migrations")); err != nil {
		p.t.Fatal(err)
	}
	addToApp(p.t, dir, map[string]string{
		"0002_rename.sql": `ALTER TABLE products RENAME options TO details; UPDATE products SET details = '{"color": "gray"}';
			DELETE FROM products WHERE id = 1`,
	})
	tells(p.t, p.node, 0, "", "deploy", "--set", "COLUMN=details", "--set", "MIGRATIONS="+dir, "testdata/store")
	tells(p.t, p.node, 0, "", "kv", "put", "store", "<b>sale", "--value", "on")
	waitServes(p.t, p.node, "/products/2", "gray")

	p.click("Manage")
	p.Do(chromedp.Evaluate[chromedp.Void](`document.getElementById("local").click()`))
	p.fill("to", before.Format(time.DateTime+".000000"))
	p.click("Preview")
	p.sees("restore", before.Format(time.DateTime)+" +09:00", "products\t1\t2\t+1", "<b>sale", "0002_rename", "return to release")
	p.click("Yes")
	p.sees("restored", "Done.", "with release")
	waitServes(p.t, p.node, "/products/2", "blue")
	p.click("Undo", "Yes", "Back")
	waitServes(p.t, p.node, "/products/2", "gray")
	p.sees("restores", "restore to", "with release")
}

// keepsOthersOut has an app on another port of the host, which gets the cookie, and even the
// address.
func (p operatorPage) keepsOthersOut() {
	address, cookies := browser.Eval[string](p.Page, "location.href"), make(chan string, 9)
	other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cookies <- r.Header.Get("Cookie")
		fmt.Fprintf(w, `<html><form method=post action=%q><input name=do value=off></form>
			<script>document.forms[0].submit()</script>`, address)
	}))
	ln, err := net.Listen("tcp", p.node.IP+":0")
	if err := errors.Join(err, other.Listener.Close()); err != nil {
		p.t.Fatal(err)
	}
	other.Listener = ln
	other.StartTLS()
	defer other.Close()
	p.browser.Open(other.URL, 400, 400).Shows("not allowed")
	cookie := <-cookies
	_, value, _ := strings.Cut(cookie, "=")
	for name, header := range map[string]string{"Cookie": cookie, "Authorization": "Bearer " + value} {
		if got := askConsole(p.t, p.node, http.Header{name: {header}}, "store/tables", nil); value == "" || got[:3] != "401" {
			p.t.Errorf("with the cookie %q as %s: %.200s", value, name, got)
		}
	}
}

// askConsole returns the status and the text of a page. With a form, it sends that.
func askConsole(t *testing.T, n *rig.Node, header http.Header, page string, form url.Values) string {
	t.Helper()
	req, _ := http.NewRequest(http.MethodGet, n.HTTP()+"/console/-/"+page, strings.NewReader(form.Encode()))
	if req.Header = header.Clone(); form != nil {
		req.Method, req.Header["Content-Type"] = http.MethodPost, []string{"application/x-www-form-urlencoded"}
	}
	resp, err := (&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", html.UnescapeString(string(body[max(0, bytes.Index(body, []byte("<main"))):])), err)
}

func TestConsoleAndCommandsReachOnlyTheDataOfTheirToken(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1).Any()
	deployPosts(t, n)
	as := func(args ...string) func(page string, form url.Values, pattern string) []string {
		var created struct{ Token string }
		n.JSON(&created, append([]string{"token", "create", "--name", args[1]}, args...)...)
		return func(page string, form url.Values, pattern string) []string {
			t.Helper()
			got := askConsole(t, n, http.Header{"Authorization": {"Bearer " + created.Token}}, page, form)
			match := regexp.MustCompile("(?s)^" + pattern).FindStringSubmatch(got)
			if match == nil {
				t.Fatalf("%s %v: %.3000s; want %s", page, form, got, pattern)
			}
			return match
		}
	}
	as("--role", "viewer")("board/tables", nil, "403")
	as("--app", "other", "--role", "operator")("board/tables", nil, "404")
	own := as("--app", "board", "--role", "operator")
	for _, page := range []string{
		"tables?in=sql/other", "dump?in=sql/other", "blobs?in=blob/other", "key?in=kv/other&key=a", "job?in=other/a",
	} {
		own("board/"+page, nil, "4.*only for the app board")
	}
	own("board/manage", url.Values{"do": {"secret"}, "name": {"other.key"}, "value": {"x"}}, "403.*only for the app board")
	own("board/restore", url.Values{"to": {"0s"}}, "200.*Restore board")
	own("board/restore", url.Values{"to": {"soon"}}, "400.*must be.*Preview")
	own("board/blob?in=blob/board&key=old", nil, "200.*blob old")
	own("board/dump?in=sql/board", nil, "200 SQLite format 3")

	query(t, n, "board", `CREATE TABLE "a""%s"(k, "b;""" TEXT, twice AS (2 * k), PRIMARY KEY("b;""", k)) WITHOUT ROWID;
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) INSERT INTO "a""%s" SELECT i, 'x' FROM n;
		CREATE VIEW v AS SELECT k FROM "a""%s"`)
	table := "?in=sql/board&table=a%22%25s"
	own("board/csv"+table, nil, "200 \ufeffk,.*\n4095,x,8190\n4096,x,8192\n4097,.*\n5000,x,10000\n<nil>$")
	own("board/csv?in=sql/board&table=v", nil, "200 \ufeffk\n1\n.*\n4096\n4097\n.*\n5000\n<nil>$")
	own("board/tables"+table+"&sort=k&down=1&page=2", nil, `200.*<tbody><tr><td><a[^<]*</a></td><td><bdi[^>]*>4900<`)
	row := "board/" + own("board/tables"+table+"&column=k&is=%3D&value=7", nil, `200.*href="\./(row[^"]*)">Edit`)[1]
	whole := own(row, nil, `200.*name="whole" value="(\w+)"`)[1]
	own(row, url.Values{"was:k": {"stale"}, "value:k": {"0"}}, "400.*k has changed")
	own(row, url.Values{"do": {"delete"}, "whole": {whole}}, "200.*Delete this row")
	own(row, url.Values{"do": {"delete"}, "whole": {whole}, "confirmed": {"yes"}}, "303")
	own(row, nil, "400.*has been deleted")
	was := own("board/row"+table, nil, `200.*name="was:k" value="(\w+)"`)[1:]
	own("board/row"+table, url.Values{"was:k": was, "value:k": {"7"}, `was:b;"`: was, `value:b;"`: {"x"}}, "303")
	own(row, nil, "200")
	own("board/sql?in=sql/board", url.Values{"sql": {"WITH a AS (SELECT 1) DELETE FROM posts"}}, "200.*Change the database")
	own("board/sql?in=sql/board", url.Values{"sql": {"BEGIN; DELETE FROM posts"}, "confirmed": {"yes"}}, "400.*rolled back")
	hasPost(t, n, "old")
}

var (
	formField = regexp.MustCompile(`(?s)<(?:input type="hidden"|textarea|select) name="([^"]+)"` +
		`(?: value="([^"]*)"| [^>]*>\n(.*?)</textarea>|>.*?value="(\w+)" selected)`)
	editLink = regexp.MustCompile(`href="\./(row[^"]*)">Edit`)
)

// filled returns the form of a page as a browser sends it, with some fields changed.
func filled(page string, changes url.Values) url.Values {
	form := url.Values{}
	for _, m := range formField.FindAllStringSubmatch(page, -1) {
		form.Set(m[1], m[2]+m[3]+m[4])
	}
	maps.Copy(form, changes)
	return form
}

func TestConsoleStoresWhatWasTypedInTheRowThatWasOpened(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1).Any()
	token, err := n.Token("operator")
	if err != nil {
		t.Fatal(err)
	}
	first := askConsole(t, n, http.Header{"Authorization": {"Bearer " + token.Reveal()}}, "", nil)
	if !strings.Contains(first, "<h1>Console") || !strings.Contains(first, "No apps.") {
		t.Errorf("without apps, the console shows %.3000s", first)
	}
	deployPosts(t, n)
	visit := func(page string, form url.Values, want string) string {
		t.Helper()
		got := askConsole(t, n, http.Header{"Authorization": {"Bearer " + token.Reveal()}}, "board/"+page, form)
		if !strings.Contains(got, want) {
			t.Fatalf("%s %v: %.3000s; want %s", page, form, got, want)
		}
		return got
	}
	run := func(script, want string) string {
		t.Helper()
		return visit("sql?in=sql/board", url.Values{"sql": {script}, "do": {"csv"}, "confirmed": {"yes"}}, want)
	}
	const table, saved, asks = "?in=sql/board&table=t", "303 ", "Save into this row?"
	run("CREATE TABLE t(a, b);\r\nINSERT INTO t VALUES ('x\r\ny', ''), (NULL, 2.0), ('7', x'00'), (7, 'z')", "200 ")
	const all = "200 \ufeffa,b\n\"x\ny\",\"\"\n,2.0\n\"7\",x'00'\n7,z\n<nil>"
	visit("csv"+table, nil, all)
	run("BEGIN; SELECT * FROM t; COMMIT", all)
	run(`CREATE TABLE f("=a", n); INSERT INTO f VALUES ('@b', -1); SELECT * FROM f`, "'=a,n\n'@b,-1\n")
	visit("csv?in=sql/board&table=f", nil, "'=a,n\n'@b,-1\n")
	run("SELECT 1;\r\n\r\nwrong", "line 3")
	visit("csv"+table+"&column=a&is=%3D&value=7", nil, "a,b\n\"7\",x'00'\n7,z\n")
	visit("csv"+table+"&column=a&is=%E2%89%A0&value=7", nil, ",2.0\n<nil>")

	const replace = "DELETE FROM t; INSERT INTO t(a, b) VALUES ('new', 'x')"
	for _, c := range []struct{ columns, row, meanwhile, form, answer, stored string }{
		{"a TEXT PRIMARY KEY, b", "'old', 'x'", replace, "value:b=y", "a has changed", "x"},
		{"id INTEGER PRIMARY KEY, a, b", "1, 'old', 'x'", replace, "value:b=y", asks, "x"},
		{"id TEXT PRIMARY KEY, a, b", "NULL, 'old', 'x'", replace, "value:b=y", asks, "x"},
		{"a, b", "x'00', 'x'", replace, "value:b=y", asks, "x"},
		{"id TEXT PRIMARY KEY, a, b", "'k', 1, 'x'", "UPDATE t SET a = 2", "value:b=y", saved, "y"},
		{"a", "'x'", "ALTER TABLE t RENAME a TO b", "value:a=y", "no column", "x"},
		{"b", "10", "UPDATE t SET b = 13", "do=delete&confirmed=yes", "has changed", "13"},
		{"b", "NULL", "", "value:b=12", saved, `"12"`},
		{"b", "NULL), (1", "", "value:b=12", saved, "12"},
		{"b", "NULL), (1), ('x'", "", "value:b=12", saved, `"12"`},
		{"b", "1.5", "", "value:b=2.0", saved, "2.0"},
		{"b", "12", "", "kind:b=text", saved, `"12"`},
		{"b", "'12'", "", "kind:b=number", saved, "12"},
		{"b", "12", "", "value:b=007", "save it as text", "12"},
		{"b STRING", "'x'", "", "value:b=007", `would store "007" as 7`, "x"},
		{"b TEXT", "'x'", "", "value:b=007", saved, `"007"`},
		{"b TEXT", "'x'", "", "value:b=", saved, `""`},
		{"b INTEGER", "5", "", "value:b=", saved, ""},
		{"b INTEGER", "5", "", "value:b=many", "is not a number", "5"},
		{"b REAL", "9.5", "", "value:b=1,299.00", saved, "1299.0"},
		{"b REAL", "9.5", "", "value:b=1,299", "may be 1299 or 1.299", "9.5"},
		{"b REAL", "9.5", "", "value:b=1.0e999", "too large", "9.5"},
		{"b BOOLEAN", "0", "", "value:b=true", saved, "1"},
		{"b DATE", "NULL", "", "value:b=2026-03-04", saved, "2026-03-04"},
		{"a, b INTEGER", "1, ''", "", "value:a=2", saved, `""`},
		{"a, b REAL", "1, '1,299.00'", "", "value:a=2", saved, `"1,299.00"`},
	} {
		run("DROP TABLE t; CREATE TABLE t("+c.columns+"); INSERT INTO t VALUES ("+c.row+")", "200 ")
		row := editLink.FindStringSubmatch(visit("tables"+table, nil, "Edit"))[1]
		changes, _ := url.ParseQuery(c.form)
		form := filled(visit(row, nil, "A row of t"), changes)
		run(c.meanwhile, "200 ")
		answer := visit(row, form, c.answer)
		if run("SELECT b FROM t", "200 \ufeffb\n"+c.stored+"\n"); c.answer == asks {
			run("UPDATE t SET a = 'newer'", "200 ")
			visit(row, filled(answer, url.Values{"confirmed": {"yes"}}), saved)
			run("SELECT a, b FROM t", "newer,y")
		}
	}

	run("DROP TABLE t; CREATE TABLE t(a REAL, b BOOLEAN, c INTEGER DEFAULT 3)", "200 ")
	entered := url.Values{"value:a": {"1,299.00"}, "value:b": {"true"}}
	visit("row"+table, filled(visit("row"+table, nil, "A row of t"), entered), saved)
	run("SELECT * FROM t", "1299.0,1,3\n")
}

func TestKeysAndDirectoriesOfBlobsFromTheCommandLine(t *testing.T) {
	t.Parallel()
	n, dir := product.Form(t, 1).Any(), t.TempDir()
	waitProvider(t, n, "blob", "running")
	tells(t, n, 1, "has no key", "kv", "get", "shop", "a")
	tells(t, n, 0, "", "kv", "put", "shop", "a/é", "--value", "hello", "--ttl", "1h")
	tells(t, n, 1, "use --value", "kv", "put", "shop", "b", "hello")
	waitPrints(t, n, "^hello$", "kv", "get", "shop", "a/é")
	waitPrints(t, n, "shop +kv", "kv", "ls")
	waitPrints(t, n, "\na/é\n$", "kv", "ls", "shop", "--prefix", "a")
	tells(t, n, 0, "", "kv", "rm", "shop", "a/é")
	tells(t, n, 1, "has no key", "kv", "rm", "shop", "a/é")

	tells(t, n, 0, "", "blob", "put", "-r", "shop", "src", "testdata/store")
	tells(t, n, 0, "", "blob", "put", "shop", "src/../outside", "testdata/cgi.c")
	tells(t, n, 0, "", "blob", "put", "shop", "src2", "testdata/cgi.c")
	tells(t, n, 1, "outside.*1 of 5 blobs were left out", "blob", "get", "-r", "shop", "src/", dir)
	if out, err := exec.Command("diff", "-r", "testdata/store", dir).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	tells(t, n, 1, "would delete 5 blobs", "blob", "rm", "-r", "shop", "src")
	tells(t, n, 0, "", "blob", "rm", "-r", "--yes", "shop", "src")
	waitPrints(t, n, "MODIFIED\nsrc2 [^\n]*\n$", "blob", "ls", "shop")
}

//test:nightly
func TestConsoleLeadsToTheTablesOfObjects(t *testing.T) {
	t.Parallel()
	n, dir := product.WithJavaScript(t).Form(t, 1).Any(), t.TempDir()
	addToApp(t, dir, map[string]string{
		"wasmatrix.yaml": "app: chat\ncomponents: {rooms: {module: a.js, http: /, count: 1, objects: {ROOM: Room}}}",
		"a.js": `import { DurableObject } from 'cloudflare:workers';
			export class Room extends DurableObject {
				open() { this.ctx.storage.put('topic', 'gardens'); this.ctx.storage.setAlarm(Date.UTC(2100, 0)) }
				alarm() {}
			}
			export default { async fetch(_, env) {
				for (let n = 0; n < 30; n++) await env.ROOM.getByName("<b>it's " + n).open();
				return new Response('opened') } }`,
	})
	tells(t, n, 0, "", "deploy", dir)
	waitServes(t, n, "/", "opened")
	p := openAsOperator(t, n, "/apps/chat")
	p.click("Tables", "Next")
	p.Wait(`document.querySelectorAll("main li").length === 5`)
	p.sees("objects", "alarm at 2100-01-01")
	p.fill("name", "<b>it's 7")
	p.click("Find", "Room <b>it's 7")
	p.sees("object", "gardens")
}
