package browser

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdlog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// T is the part of [testing.TB] that the package uses, so that benchmark programs can provide it
// too.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Cleanup(func())
	TempDir() string
}

// patience is the timeout for every wait. It is generous, for busy machines.
const patience = 2 * time.Minute

// unusedFeatures begins with chromedp's defaults. With the others, each window renders the popups
// of its address bar in advance, even without a screen. That takes more CPU time than our pages.
const unusedFeatures = "Translate,BlinkGenPropertyTrees," +
	"WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,InitialWebUI,WebUIReloadButton,PreloadTopChromeWebUI"

// Browser is a running Chromium.
type Browser struct {
	t   T
	ctx context.Context //nolint:containedctx // chromedp stores the browser in it
}

// Start starts a Chromium that ends with the test.
func Start(t T) *Browser {
	t.Helper()
	path, err := find()
	if err != nil {
		t.Fatal(err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()), chromedp.NoSandbox, chromedp.DisableGPU,
		// Nodes have certificates of their own cluster.
		chromedp.Flag("ignore-certificate-errors", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("mute-audio", true),
		chromedp.Flag("disable-features", unusedFeatures), chromedp.WSURLReadTimeout(time.Minute),
	)
	starts, ends := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closes := chromedp.NewContext(starts)
	t.Cleanup(func() {
		// Wait for the browser to exit, so that nothing writes to the profile while it is removed.
		if err := chromedp.Cancel(ctx); err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("stop the browser: %v", err)
		}
		closes()
		ends()
	})
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("start %s: %v", path, err)
	}
	return &Browser{t: t, ctx: ctx}
}

// find returns the path of an installed Chromium or Chrome.
func find() (string, error) {
	for _, name := range []string{
		"chromium", "chromium-browser", "google-chrome", "/Applications/Chromium.app/Contents/MacOS/Chromium",
	} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("chromium not found in PATH; run make setup to install it")
}

// Page is one tab.
type Page struct {
	t     T
	ctx   context.Context //nolint:containedctx // chromedp stores the tab in it
	close context.CancelFunc

	mu     sync.Mutex // guards all below
	faults []string
}

// Open opens a URL in a new tab with the given viewport size.
func (b *Browser) Open(url string, width, height int) *Page {
	b.t.Helper()
	p := b.Tab(width, height)
	p.Go(url)
	return p
}

// SignIn signs in at the status page with this URL. All tabs are then signed in.
func (b *Browser) SignIn(url, token string) {
	b.t.Helper()
	p := b.Open(url, 1200, 900)
	defer p.Close()
	p.Do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`{
		const field = document.querySelector("#token");
		field.value = %q;
		field.form.requestSubmit();
	}`, token)))
	// The deferred script of the page stores the key of the console.
	p.Wait(`!document.querySelector("#token") && document.querySelector("main") && document.readyState === "complete"`)
}

// Tab opens an empty tab with the given viewport size.
func (b *Browser) Tab(width, height int, options ...chromedp.EmulateViewportOption) *Page {
	b.t.Helper()
	ctx, closes := chromedp.NewContext(b.ctx)
	p := &Page{t: b.t, ctx: ctx, close: closes}
	b.t.Cleanup(closes)
	// No deadline here: the tab closes when the context of its first call ends.
	viewport := chromedp.EmulateViewport(int64(width), int64(height), options...)
	if err := errors.Join(chromedp.Listen(ctx, p.listen), chromedp.Do(ctx, viewport)); err != nil {
		b.t.Fatalf("open a tab: %v", err)
	}
	return p
}

// Close closes the tab.
func (p *Page) Close() { p.close() }

// listen records uncaught exceptions, and security and script errors in the console.
func (p *Page) listen(event any) {
	said := ""
	switch event := event.(type) {
	case *runtime.EventExceptionThrown:
		said = event.ExceptionDetails.Text + " " + descriptionOf(event.ExceptionDetails.Exception)
	case *cdlog.EventEntryAdded:
		if event.Entry.Source == cdlog.EntrySourceSecurity || event.Entry.Source == cdlog.EntrySourceJavascript {
			said = event.Entry.Text
		}
	}
	if said != "" {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.faults = append(p.faults, said)
	}
}

// Faults returns the errors that the page has caused so far.
func (p *Page) Faults() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults
}

// Do runs chromedp actions, and fails the test if one fails.
func (p *Page) Do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		p.t.Fatalf("in the browser: %v", err)
	}
}

// Go navigates to a URL and waits until the page is loaded.
func (p *Page) Go(url string) {
	p.t.Helper()
	p.Do(chromedp.Navigate(url))
}

// Prefer emulates a user who prefers the "light" or "dark" color scheme, and reduced motion.
func (p *Page) Prefer(scheme string) {
	p.t.Helper()
	p.Do(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, err := cdp.Call(ctx, at, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
		}})
		return err
	}))
}

// Wait waits until a JavaScript expression is true. The page may reload meanwhile.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	look := time.Tick(10 * time.Millisecond)
	for {
		holds, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
		if err == nil && holds {
			return
		}
		select {
		case <-look:
		case <-ctx.Done():
			p.t.Fatalf("waited %s for %s: %v\nthe page shows:\n%s", patience, expression, err, p.text())
		}
	}
}

// Shows waits until the page's text contains all of the given strings.
func (p *Page) Shows(words ...string) {
	p.t.Helper()
	for _, w := range words {
		p.Wait(fmt.Sprintf("document.body.innerText.includes(%q)", w))
	}
}

// Ask runs a chromedp action and returns its result.
func Ask[V any](p *Page, action chromedp.Action[V]) V {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	if err != nil {
		p.t.Fatalf("in the browser: %v", err)
	}
	return value
}

// Eval returns the value of a JavaScript expression, which may be a promise.
func Eval[V any](p *Page, expression string) V {
	p.t.Helper()
	return Ask(p, chromedp.Evaluate[V](expression, chromedp.EvalAwaitPromise))
}

// text returns the page's text, or the error if the page doesn't answer.
func (p *Page) text() string {
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
	defer cancel()
	said, err := chromedp.Run(ctx, chromedp.Evaluate[string]("document.body.innerText"))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(said)
}

// Screenshot returns a PNG of the viewport, or of the whole page.
func (p *Page) Screenshot(whole bool) []byte {
	p.t.Helper()
	if whole {
		return Ask(p, chromedp.FullScreenshot(100))
	}
	return Ask(p, chromedp.CaptureScreenshot())
}

func descriptionOf(thrown *runtime.RemoteObject) string {
	if thrown == nil {
		return ""
	}
	return thrown.Description
}
