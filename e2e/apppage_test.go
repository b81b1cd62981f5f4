//go:build all

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestPageAndLogsShowAnAppAsAWhole(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	deploy := func(version string) {
		t.Helper()
		text := fmt.Sprintf(`app: shop
components:
  api: {module: %q, http: /api}
  worker: {module: %[2]q, args: [say, "<b>Needle</b>", lines, 300, forever]}
  mail: {module: %[2]q, args: [say, "needle %s", forever]}
`, guest.C(t, filepath.Join("testdata", "cgi.c")), actor(t), version)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		n.JSON(new(any), "deploy", file)
	}
	deploy("one")
	n.Run("--name", "workshop.mail", actor(t), "--", "say", "needle of another", "forever")
	if err := answerHas(n, "/api/cart?trap", "502 "); err != nil {
		t.Fatal(err)
	}
	b := browser.Start(t)
	signIn(t, b, n)
	p := b.Open(n.HTTP()+"/", 1200, 900)
	p.Shows("live", "shop", "3 of 3 running")
	p.Go(n.HTTP() + "/apps/shop")
	p.Shows("live", "Release 1", "shop.worker")
	p.Wait(`document.querySelectorAll("#merged li").length === 200`)
	p.Do(chromedp.Evaluate[chromedp.Void](`document.getElementById("q").focus()`), chromedp.KeyEvent("needle"))
	const lines = `[...document.querySelectorAll("#merged bdi")].map((line) => line.textContent).sort().join()`
	p.Wait(lines + ` === "<b>Needle</b>,needle one"`)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	follow := n.Command(ctx, "logs", "-o", "table", "-f", "--search", "needle", "shop")
	out, err := follow.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); _ = follow.Wait() }() // it is killed
	followed := bufio.NewScanner(out)
	followed.Scan()
	followed.Scan()
	deploy("two")
	if followed.Scan(); followed.Text() != "mail   | needle two" {
		t.Errorf("after a release, logs -f prints %q", followed.Text())
	}
	p.Shows("Release 2", "changed mail", "Latest failed requests")
	p.Wait(lines + ` === "<b>Needle</b>,needle one,needle two" && document.activeElement.id === "q"`)
	p.Go(n.HTTP() + "/apps/shop?name=shop.mail")
	p.Wait(lines + ` === "needle one,needle two"`)
	phone := b.Open(n.HTTP()+"/apps/shop", 390, 844)
	phone.Shows("Release 2", "Releases")
	if height := browser.Eval[int](phone, "document.documentElement.scrollHeight"); height > 7*844/2 {
		t.Errorf("on a phone, the page is %d pixels long", height)
	}
	if faults := p.Faults(); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
	appIsListed(t, n)
}

func appIsListed(t *testing.T, n *rig.Node) {
	t.Helper()
	r := n.CLI("logs", "-o", "table", "-n", "1", "--search", "NEEDLE", "shop")
	if strings.Count(r.Stdout, "\n") != 3 || !strings.Contains(r.Stdout, "worker | <b>Needle</b>\n") ||
		!strings.HasSuffix(r.Stdout, "mail   | needle two\n") {
		t.Errorf("logs: %+v", r)
	}
	var apps []api.App
	if err := n.GetJSON("/v1/apps", &apps); err != nil || len(apps) != 1 || apps[0].Release != 2 {
		t.Errorf("apps: %+v, %v", apps, err)
	}
	if code, _, err := n.Get("/apps/workshop"); code != 404 {
		t.Errorf("an unknown app: status %d, %v", code, err)
	}
}
