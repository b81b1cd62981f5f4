//go:build all

package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

// shopApp writes the app file of a static site with two components.
func shopApp(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "public"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"public/index.html": "welcome",
		"wasmatrix.yaml": "app: shop\ncomponents:\n  web: {static: public, http: /, count: 2}\n" +
			"  help: {static: public, http: /help}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCommandsTakeAnAppOrNameTheRightOne(t *testing.T) {
	t.Parallel()
	n, dir := product.Form(t, 1).Any(), shopApp(t)
	tells(t, n, 0, "", "deploy", dir)
	tells(t, n, 0, "", "run", "--name", "loose", "--static", filepath.Join(dir, "public"), "--http", "/loose")
	for command, want := range map[string]string{
		"rollback shop":           "takes a component: shop.help, shop.web; for the app, run `wasmatrix app rollback shop`",
		"stop shop":               "wasmatrix app rm shop",
		"inspect shop":            "wasmatrix app inspect shop",
		"update --count 2 shop":   "wasmatrix app scale",
		"trigger shop":            "takes a component",
		"capability ls shop":      "takes a component",
		"volume ls shop":          "takes a component",
		"stop other":              "no instance has the ID or name",
		"app rollback shop.web":   "takes its app, shop",
		"app inspect loose":       "without `app`",
		"app scale shop 3":        "name one component of shop: shop.help, shop.web",
		"app scale shop.api 3":    "choose one of help, web",
		"app scale shop.web many": "must be 0 or a larger whole number",
		"app scale other.web 3":   "app ls",
		"app scale other 3":       "app ls",
		"app scale shop.web 5000": "1000",
	} {
		mustRefuse(t, n, want, strings.Fields(command)...)
	}
	tells(t, n, 0, "shop is an app, whose instances are named", "ps", "--name", "shop")
	tells(t, n, 0, "", "app", "logs", "shop")
	waitPrints(t, n, "n1 .*alive", "node", "ls")
	for _, count := range []string{"3", "0", "1"} {
		tells(t, n, 0, "", "app", "scale", "shop.web", count)
		waitPrints(t, n, fmt.Sprintf(`help +1/1.*web +%s/%[1]s`, count), "app", "inspect", "shop")
	}
	waitPrints(t, n, `4 +succeeded[^\n]*scale: .web`, "app", "releases", "shop")
	tells(t, n, 0, "", "deploy", dir)
	waitPrints(t, n, `web +2/2`, "app", "inspect", "shop")
}

// openThroughUI runs `wasmatrix ui`, and opens its address.
func openThroughUI(t *testing.T, n *rig.Node) (p operatorPage, home string) {
	t.Helper()
	cmd := n.Command(t.Context(), "ui", "--no-open")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context kills it
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address := strings.TrimSpace(strings.TrimPrefix(line, "The status page is at"))
	home, _, _ = strings.Cut(address, "/?")
	b := browser.Start(t)
	return operatorPage{b.Open(address, 1200, 600), t, b, n}, home
}

func TestOperatorSeesOneProblemAndActsWhileANodeIsDead(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Get("n3")
	tells(t, n, 0, "", "deploy", shopApp(t))
	p, home := openThroughUI(t, n)
	p.Shows("live", "Served by node n1")
	c.Get("n1").Pause() // as after a loss of power, its connections stay open
	p.Shows("Node n1 is dead: the other nodes have taken over")
	p.Wait(`document.querySelectorAll(".attend > ul > li:not(:has(.results))").length <= 1 &&
		document.querySelector(".attend .results")?.innerText.includes("a copy of")`) // the other one is the missing backup
	p.sees("dead-node", "n1 was lost, so its instances move")
	waitPrints(t, n, "^critical +Node n1 is dead[^\n]*\n( +- [^\n]*\n)+$", "status", "--check")
	waitPrints(t, n, "problem:? +Node n1 is dead[^\n]*\n +result", "status")

	p.Go(home + "/apps/shop")
	p.sees("app-actions", "Open the app")
	if address := browser.Eval[string](p.Page, `document.querySelector("a[target]").href`); address != "http://"+c.Get("n2").Ingress()+"/" {
		t.Errorf("the app opens at %s", address)
	}
	p.click("Restart", "Yes")
	p.Shows("is running: restart")
	p.Go(home + "/apps/shop")
	p.click("Scale")
	p.sees("scale", "Start maintenance")
	p.fill("count", "3")
	p.click("Scale", "Yes")
	waitPrints(t, n, `help +3/3`, "app", "inspect", "shop")
	p.Go(home + "/nodes/n2")
	p.Shows("sign in with the role admin")
	p.drainAndBeRefused()

	p.Go(home + "/")
	p.Shows("live")
	c.Get("n2").Pause()
	n.Pause()
	p.Wait(`getComputedStyle(document.querySelector(".attend h2"), "::before").content.includes("Before contact was lost")`)
	p.sees("no-contact", "Disconnected since")
	for _, each := range c.Nodes() {
		each.Continue()
	}
	p.Shows("Cluster is healthy")
}

// drainAndBeRefused drains a node as an admin, and tries the actions with lower roles.
func (p operatorPage) drainAndBeRefused() {
	admin := p.as("admin", "/nodes/n2")
	admin.click("Drain")
	admin.sees("drain", "Drain n2?")
	admin.click("Yes")
	waitPrints(p.t, p.node, `n2 [^\n]*draining`, "node", "ls")
	admin.click("Resume")
	waitPrints(p.t, p.node, `n2 [^\n]*alive`, "node", "ls")
	admin.Close()
	p.as("operator", "/").isRefused(".nodes/n2", "drain", "resume").Close()
	viewer := p.as("viewer", "/apps/shop")
	viewer.Shows("Open the app")
	for _, page := range []string{"/apps/shop", "/nodes/n2"} {
		viewer.Go(p.node.HTTP() + page)
		if browser.Eval[bool](viewer.Page, `Boolean(document.querySelector('[href*="/console/"], form[method=post]'))`) {
			p.t.Errorf("%s offers actions to a viewer", page)
		}
	}
	viewer.isRefused("shop/manage", "restart", "scale").isRefused(".nodes/n2", "drain", "resume").Close()
}

// as opens a page of the node in another browser, with a role.
func (p operatorPage) as(role, path string) operatorPage {
	p.t.Helper()
	token, err := p.node.Token(role)
	if err != nil {
		p.t.Fatal(err)
	}
	p.browser = browser.Start(p.t)
	p.browser.SignIn(p.node.HTTP(), token.Reveal())
	p.Page = p.browser.Open(p.node.HTTP()+path, 1200, 600)
	return p
}

// isRefused sends forms that the page doesn't offer.
func (p operatorPage) isRefused(console string, actions ...string) operatorPage {
	p.t.Helper()
	for _, do := range actions {
		fields := url.Values{"do": {do}, "component": {"web"}, "count": {"9"}, "confirmed": {"yes"}}
		status := browser.Eval[int](p.Page, fmt.Sprintf(`fetch("/console/" + localStorage.getItem("key") + "/%s",
			{method: "POST", body: new URLSearchParams(%q)}).then((r) => r.status)`, console, fields.Encode()))
		if status != http.StatusForbidden {
			p.t.Errorf("%s %s: status %d", console, do, status)
		}
	}
	return p
}
