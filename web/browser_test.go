//go:build all

package web

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	cdpage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/internal/browser"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// These tests use the status page in a real browser.

// eachView contains a path for every view.
var eachView = []string{
	"/", "/instances", "/instances/01a2-000003", "/nodes", "/nodes/a", "/providers", "/routes", "/events", "/databases", "/blobs",
	"/queues", "/queues?name=shop%2Fmail",
}

func TestUpdatesKeepFocusScrollAndSelection(t *testing.T) {
	c := busyCluster(400)
	p := browser.Start(t).Open(serve(t, c)+"/instances?status=all", 1200, 600)
	p.Shows("live", "1–100 of 400")
	// The user has scrolled down, selected an ID and focused the filter.
	p.Do(chromedp.Evaluate[chromedp.Void](`
		window.first = document.querySelector("tbody tr");
		window.marked = document.querySelectorAll("tbody tr")[40];
		document.getElementById("q").focus({preventScroll: true});
		getSelection().selectAllChildren(marked.querySelector(".id"));
		scrollTo(0, 700);`))
	c.crash("it fell over")
	p.Shows("it fell over")
	p.Wait(`document.querySelector(".chips").innerText.includes("crashed 9")`)
	for what, holds := range map[string]string{
		"the row element was kept": `document.querySelector("tbody tr") === first &&
			first.querySelector(".state").textContent === "crashed"`,
		"the focus was kept":           `document.activeElement.id === "q"`,
		"the scroll position was kept": `scrollY === 700`,
		"the selection was kept":       `getSelection().toString() === marked.querySelector(".id").textContent`,
	} {
		if !browser.Eval[bool](p, holds) {
			t.Errorf("not true: %s", what)
		}
	}
	if faults := p.Faults(); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
}

func TestTenThousandInstancesCanBeSearchedSortedAndPaged(t *testing.T) {
	p := browser.Start(t).Open(serve(t, busyCluster(10_000))+"/instances", 1200, 800)
	p.Shows("1–100 of 9,800") // without the crashed ones
	p.Do(chromedp.Evaluate[chromedp.Void](`window.sameDocument = true`))
	rows := func() int { return browser.Eval[int](p, `document.querySelectorAll("tbody tr").length`) }
	if n := rows(); n != perPage {
		t.Errorf("%d rows", n)
	}
	// Clicks don't reload the page, but change the URL.
	p.Do(chromedp.Click(chromedp.CSS(`th.restarts a`)))
	p.Wait(
		`document.querySelector("th.restarts").getAttribute("aria-sort") === "descending" &&
			document.querySelector("td.restarts").innerText === "6"`,
	)
	p.Do(chromedp.Click(chromedp.CSS(`a[rel="next"]`)))
	p.Shows("101–200 of 9,800")
	p.Do(chromedp.SendKeys(chromedp.CSS(`#q`), "mail-99"))
	p.Shows("1–", " of 28") // names that start with mail-99
	if at := browser.Eval[string](
		p,
		`location.search`,
	); !strings.Contains(at, "q=mail-99") || !strings.Contains(at, "sort=-restarts") ||
		strings.Contains(at, "page=") {
		t.Errorf("the address is %s", at)
	}
	p.Do(chromedp.Click(chromedp.CSS(`.chips a[data-key="crashed"]`)))
	p.Wait(`document.querySelector(".chips [aria-current]").dataset.key === "crashed"`)
	if !browser.Eval[bool](p, `window.sameDocument === true`) {
		t.Error("the page was reloaded")
	}
	p.Do(chromedp.Evaluate[chromedp.Void](`history.back()`))
	p.Wait(`document.querySelector(".chips [aria-current]").dataset.key === "live"`)
	p.Do(chromedp.Reload())
	p.Shows(" of 28")
}

// hostileOutput contains attacks on browsers and terminals.
var hostileOutput = []string{
	`<script>window.harmed = "script"</script>`,
	`<img src=x onerror="window.harmed = 'image'">`,
	`</bdi></li></ol></section><h1>Forged</h1>`,
	`<a href="javascript:window.harmed='link'">click</a>`,
	`{{.}} ${window.harmed = 1} &lt;b&gt;`,
	"\x1b[2J\x1b[31mred\x07\x00 end",
	"\u202egnp.exe\u2066 \u2028 line",
	"broken \xff\xfe\xc3 bytes",
}

func TestGuestOutputIsShownAsPlainText(t *testing.T) {
	c := busyCluster(8)
	one := c.instances[3]
	one.Spec.Name, one.LastError = hostileOutput[0], hostileOutput[1]+hostileOutput[5]
	one.Spec.Args = []string{hostileOutput[2], hostileOutput[6]}
	c.happen(
		&pb.Event{
			EventId:    "id-a/1/99",
			Time:       timestamppb.Now(),
			Type:       "instance.crashed",
			NodeId:     "id-a",
			InstanceId: one.GetInstanceId(),
			Name:       hostileOutput[0],
			Details:    map[string]string{"error": hostileOutput[1]},
		},
	)
	for _, line := range hostileOutput {
		c.write(one.GetInstanceId(), "stdout", []byte(line))
	}
	base := serve(t, c)
	p := browser.Start(t).Open(base+"/instances/"+one.GetInstanceId(), 1200, 900)
	p.Shows("live")
	for _, line := range hostileOutput { // again, for the open page
		c.write(one.GetInstanceId(), "stderr", []byte(line))
	}
	p.Wait(fmt.Sprintf(`document.querySelectorAll("#log li").length === %d`, 2*len(hostileOutput)))
	lines := browser.Eval[[]string](p, `[...document.querySelectorAll("#log li bdi")].map((line) => line.textContent)`)
	want := append(
		append([]string{}, hostileOutput[:5]...),
		"␛[2Jred␇␀ end",
		`\u202egnp.exe\u2066 \u2028 line`,
		"broken \ufffd bytes",
	)
	for n, line := range lines {
		if line != want[n%len(want)] {
			t.Errorf("line %d is %q, want %q", n, line, want[n%len(want)])
		}
	}
	for _, path := range []string{"/instances/" + one.GetInstanceId(), "/", "/instances?status=all", "/events", "/nodes/a"} {
		p.Go(base + path)
		p.Shows("live", "window.harmed")
		if browser.Eval[bool](
			p,
			`Boolean(window.harmed || document.querySelector("main script, main img, main a[href^=javascript]") ||
				document.querySelectorAll("h1").length !== 1)`,
		) {
			t.Errorf("%s: output of a guest was interpreted as HTML", path)
		}
	}
	if faults := p.Faults(); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
}

func TestPageReconnectsAfterTheNodeRestarts(t *testing.T) {
	c := busyCluster(4)
	first := newServer(t, "127.0.0.1:0", c)
	stop := runUntil(t, first)
	addr := first.Addr().String()
	p := browser.Start(t).Open("http://"+addr+"/", 1200, 800)
	p.Shows("live")
	p.Do(chromedp.Evaluate[chromedp.Void](`window.sameDocument = true`))
	stop()
	p.Wait(
		`/^Disconnected since \d\d:\d\d:\d\d/.test(document.getElementById("lost").innerText) && document.querySelector("[data-lost]")`,
	)
	c.crash("while nobody looked")
	run(t, newServer(t, addr, c))
	p.Wait(`document.getElementById("lost").innerText === "" && !document.querySelector("[data-lost]")`)
	p.Shows("while nobody looked")
	if !browser.Eval[bool](p, `window.sameDocument === true`) {
		t.Error("the page was reloaded")
	}
}

func TestPageKeepsItsContentWithoutALeader(t *testing.T) {
	c := busyCluster(4)
	p := browser.Start(t).Open(serve(t, c)+"/instances", 1200, 800)
	p.Shows("live", "web-0")
	c.setDown(rpc.Errorf(rpc.NoLeader, "election in progress"))
	p.Shows("Can’t reach the leader.", "election in progress", "web-0")
	c.setDown(nil)
	p.Wait(`!document.body.innerText.includes("Can’t reach the leader.")`)
}

func TestEveryViewFitsAPhone(t *testing.T) {
	c := busyCluster(60)
	c.instances[3].Spec.Name = strings.Repeat("long", 40)
	c.instances[3].LastError = strings.Repeat("wide ", 60) + strings.Repeat("x", 300)
	c.write("01a2-000003", "stdout", []byte(strings.Repeat("y", 500)))
	base := serve(t, withApp(c))
	p := browser.Start(t).Tab(390, 844)
	for _, path := range append([]string{"/apps", "/apps/shop"}, eachView...) {
		p.Go(base + path)
		p.Shows("live")
		if wide := browser.Eval[int](p, `document.documentElement.scrollWidth`); wide > 390 {
			t.Errorf("%s is %d wide", path, wide)
		}
	}
}

func TestPageWorksWithTheKeyboard(t *testing.T) {
	p := browser.Start(t).Open(serve(t, busyCluster(20))+"/instances", 1200, 800)
	p.Shows("live")
	press := func(keys string) { p.Do(chromedp.KeyEvent(keys)) }
	press(kb.Tab)
	p.Wait(`document.activeElement.className === "skip" && document.activeElement.getBoundingClientRect().width > 50`)
	press(kb.Enter)
	p.Wait(`document.activeElement.id === "main"`)
	press("/")
	p.Wait(`document.activeElement.id === "q"`)
	// Every element that Tab reaches shows its focus.
	for range 12 {
		press(kb.Tab)
		if !browser.Eval[bool](
			p,
			`document.activeElement === document.body || getComputedStyle(document.activeElement).outlineStyle !== "none"`,
		) {
			t.Errorf("%s has no focus outline", browser.Eval[string](p, `document.activeElement.outerHTML`))
		}
	}
}

func TestPageHasNoAccessibilityViolations(t *testing.T) {
	axe, err := os.ReadFile(filepath.Join("testdata", "axe", "node_modules", "axe-core", "axe.min.js"))
	if err != nil {
		t.Fatalf("%v: make setup installs it", err)
	}
	c := busyCluster(60)
	c.write("01a2-000003", "stderr", []byte("a line"))
	base := serve(t, withApp(c))
	b := browser.Start(t)
	for scheme, width := range map[string]int{"light": 1200, "dark": 390} {
		p := b.Tab(width, 900)
		// The content security policy would block axe.
		p.Do(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
			_, err := cdp.Call(ctx, at, cdpage.SetBypassCSP, cdpage.SetBypassCSPParams{Enabled: true})
			return err
		}))
		p.Prefer(scheme)
		for _, path := range append([]string{"/apps/shop"}, eachView...) {
			p.Go(base + path)
			p.Shows("live")
			p.Do(chromedp.Evaluate[chromedp.Void](string(axe)))
			found := browser.Eval[[]string](
				p,
				`axe.run({resultTypes: ["violations"]}).then((r) => r.violations.map((v) =>
					v.impact + " " + v.id + ": " + v.help + "\n" + v.nodes.map((n) => n.html + "\n" + n.failureSummary).join("\n")))`,
			)
			for _, violation := range found {
				t.Errorf("%s, %s, %d wide: %s", path, scheme, width, violation)
			}
		}
	}
}

// runUntil runs a server until stop is called or the test ends.
func runUntil(t *testing.T, s *Server) (stop func()) {
	t.Helper()
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	return stop
}
