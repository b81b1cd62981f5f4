//go:build all

package site

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

var (
	app         = flag.String("site.app", "", "`DIR` of the site's app file; set by make test-docs")
	screenshots = flag.String("site.screenshots", "", "`DIR` for pictures of the site")
)

func TestReadersFindTheirWay(t *testing.T) {
	if *app == "" {
		t.Skip("needs -site.app")
	}
	product, err := rig.BuildClient(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	n := product.Form(t, 1).Any()
	if err := n.CLI("deploy", *app).Err(); err != nil {
		t.Fatal(err)
	}
	b, home := browser.Start(t), "http://"+n.Ingress()

	p := b.Open(home, 1300, 900)
	for words, page := range map[string]string{
		"restore": "/docs/reference/restore", "cron": "/docs/reference/guests", "custom domain": "/docs/guide/domain",
	} {
		search(p, words)
		result := fmt.Sprintf(`[...document.querySelectorAll("a.result")].slice(0, 5).find(a => a.pathname === %q)`, page)
		p.Wait(result)
		photograph(t, p, "search-"+words)
		p.Wait(`(a => a && (a.click(), true))(` + result + `)`)
		p.Wait(fmt.Sprintf(`location.pathname === %q && document.getElementById(location.hash.slice(1)) && `+
			`!document.querySelector("#localsearch-input")`, page))
	}
	if faults := p.Faults(); len(faults) > 0 {
		t.Errorf("errors in the browser: %q", faults)
	}

	for _, view := range []struct {
		scheme, path string
		width        int
	}{{"light", "/", 1300}, {"dark", "/docs/guide/undo", 1300}, {"light", "/docs/reference/cli", 380}, {"dark", "/", 380}} {
		p := b.Tab(view.width, 900)
		p.Prefer(view.scheme)
		p.Go(home + view.path)
		p.Wait(fmt.Sprintf(`document.documentElement.classList.contains("dark") === %t`, view.scheme == "dark"))
		p.Wait(fmt.Sprintf(`document.documentElement.scrollWidth <= %d && [...document.images].every(i => i.naturalWidth)`, view.width))
		photograph(t, p, fmt.Sprint(view.scheme, view.width))
		p.Close()
	}
}

// search opens the search box, and types into it. The button works only after the scripts have run.
func search(p *browser.Page, words string) {
	p.Wait(fmt.Sprintf(`(() => {
		const field = document.querySelector("#localsearch-input");
		if (!field) return document.querySelector("#local-search button").click();
		field.value = %q;
		return field.dispatchEvent(new Event("input"));
	})()`, words))
}

func photograph(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	if *screenshots == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), p.Screenshot(false), 0o600); err != nil {
		t.Error(err)
	}
}
