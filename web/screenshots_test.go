//go:build all

package web

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/internal/browser"
)

var (
	screenshots = flag.String("screenshots", "", "URL of the node whose status page goes into docs/images")
	token       = flag.String("token", "", "token of a user, to sign in there")
)

// TestScreenshots takes the screenshots of the documentation. scripts/screenshots.sh starts the
// cluster for it.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("make screenshots renews docs/images")
	}
	b := browser.Start(t)
	b.SignIn(*screenshots, *token)
	for _, shot := range []struct {
		name, path, scheme string
		width, height      int
	}{
		{"overview", "/", "light", 1280, 900},
		{"overview-dark", "/", "dark", 1280, 900},
		{"app", "/apps/storefront", "light", 1280, 1150},
		{"instance", "/instances/stock-sync", "light", 1280, 1100},
		{"phone", "/", "light", 390, 844},
	} {
		p := b.Tab(shot.width, shot.height, chromedp.EmulateScale(2))
		p.Prefer(shot.scheme)
		p.Go(*screenshots + shot.path)
		p.Shows("live")
		picture := p.Screenshot(false)
		p.Close() // browsers open at most six connections per host
		if err := os.WriteFile(filepath.Join("..", "docs", "images", shot.name+".png"), picture, 0o644); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %d KB", shot.name, len(picture)/1000)
	}
}
