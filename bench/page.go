package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/chromedp"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

const (
	// pageLoads is how often each page is opened.
	pageLoads = 15
	// pageChanges is the number of crashes to observe on an open page.
	pageChanges = 40
)

// firstPaint returns the time of the first contentful paint, in milliseconds after the start of the
// navigation.
const firstPaint = `new Promise((done) => new PerformanceObserver((list) => {
	for (const e of list.getEntries()) if (e.name === "first-contentful-paint") done(e.startTime);
}).observe({type: "paint", buffered: true}))`

// statusPage measures the status page of a follower in a real browser.
func statusPage(b *bench) {
	c := b.formed(3)
	wasm := b.small()
	hash := b.warm(c, wasm)
	client := b.dial(c.Leader())
	at := c.Followers()[0]
	chromium := browser.Start(b)
	token, err := at.Token("viewer")
	if err != nil {
		b.Fatalf("%v", err)
	}
	chromium.SignIn(at.HTTP(), token.Reveal())
	running := 0
	for _, step := range []struct {
		instances int
		most      time.Duration
	}{{1000, 200 * time.Millisecond}, {10_000, 500 * time.Millisecond}} {
		for running < step.instances {
			b.start(client, hash, 500)
			running += 500
		}
		settle(5 * time.Second)
		for _, view := range []string{"/", "/instances", "/instances?q=idle&sort=-started&page=5"} {
			var took []time.Duration
			p := chromium.Tab(1280, 900)
			for range pageLoads {
				p.Go(at.HTTP() + view)
				took = append(took, time.Duration(browser.Eval[float64](p, firstPaint)*float64(time.Millisecond)))
				p.Shows("live")
				p.Go("about:blank")
			}
			what := fmt.Sprintf("first paint of `%s` with %d instances", view, step.instances)
			report(b, what+", median", quantile(took, 0.5), step.most, "")
			report(b, what+", p90", quantile(took, 0.9), 0, "")
			p.Close()
		}
		took := crashesSeen(c, chromium, at, wasm)
		what := fmt.Sprintf("crash until it shows on an open page, with %d instances", step.instances)
		report(b, what+", median", quantile(took, 0.5), 300*time.Millisecond, "")
		report(b, fmt.Sprintf("%s, worst of %d", what, pageChanges), quantile(took, 1), 300*time.Millisecond, "")
	}
}

// crashesSeen makes instances crash one after another, and returns how long the page took to show
// each crash, measured from the event's timestamp.
func crashesSeen(c *rig.Cluster, chromium *browser.Browser, at *rig.Node, wasm string) []time.Duration {
	p := chromium.Open(at.HTTP()+"/events?type=instance.crashed", 1280, 900)
	defer p.Close()
	p.Shows("live")
	p.Do(chromedp.Evaluate[chromedp.Void](`
		window.known = new Set([...document.querySelectorAll(".happenings li")].map((li) => li.dataset.key));
		window.took = [];
		new MutationObserver(() => requestAnimationFrame(() => {
			for (const li of document.querySelectorAll(".happenings li")) {
				if (known.has(li.dataset.key)) continue;
				known.add(li.dataset.key);
				took.push(Date.now() - Date.parse(li.querySelector("time").dateTime));
			}
		})).observe(document.querySelector("main"), {subtree: true, childList: true});`))
	for n := range pageChanges {
		// Vary the time, to avoid synchronizing with the page's own updates.
		c.Any().Run("--name", "doomed", "--restart", "never", "--memory", "1MiB", wasm, "--", "sleep",
			fmt.Sprint(100+(n*37)%250), "trap")
		p.Wait(fmt.Sprintf("took.length >= %d", n+1))
	}
	var all []time.Duration
	for _, ms := range browser.Eval[[]float64](p, "took") {
		all = append(all, time.Duration(ms*float64(time.Millisecond)))
	}
	return all
}

// consolePages fetches pages of a large table and a large bucket.
func consolePages(b *bench) {
	c := b.formed(1)
	n := c.Any()
	deployNeighbor(b, c, "shop")
	mustSQL(b, n, "shop", "CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT, price REAL)")
	for range 10 {
		mustSQL(b, n, "shop", `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000000)
			INSERT INTO items(name, price) SELECT 'item ' || i, i % 997 FROM n`)
	}
	blobs := blobClient(b, n)
	var uploads errgroup.Group
	uploads.SetLimit(32)
	for key := range 100_000 {
		uploads.Go(func() error {
			_, err := blobs.Put(context.Background(), "shop", fmt.Sprint("item ", key), strings.NewReader(""), capability.PutOptions{})
			return err
		})
	}
	token, err := n.Token("operator")
	if err := cmp.Or(uploads.Wait(), err); err != nil {
		b.Fatal(err)
	}
	chromium := browser.Start(b)
	chromium.SignIn(n.HTTP(), token.Reveal())
	p := chromium.Open(n.HTTP()+"/console/-/shop/tables", 1280, 900)
	p.Shows("item 1")
	for _, page := range []struct {
		what, address string
		most          time.Duration
	}{
		{"a page of a table with 10 million rows", "tables?table=items", 300 * time.Millisecond},
		{"its last page", "tables?table=items&sort=id&down=1", 300 * time.Millisecond},
		{"a page sorted by a column without an index", "tables?table=items&sort=price", 0},
		{"a page in the middle of a bucket with 100,000 blobs", "blobs?after=item+5", 300 * time.Millisecond},
	} {
		report(b, page.what, medianOf(b, func() error {
			text := browser.Eval[string](p, fmt.Sprintf("fetch(%q).then((r) => r.text())", page.address))
			return rig.Want("rows", strings.Count(text, ">item "), 100)
		}), page.most, "")
	}
}
