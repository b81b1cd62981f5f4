//go:build all

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

// The page stays open in a real browser while its cluster changes.
//
//test:nightly
func TestOpenPageSurvivesLossOfLeaderAndNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	first, via := c.Leader(), c.Followers()[0]
	b := browser.Start(t)
	signIn(t, b, via)
	p := b.Open(via.HTTP()+"/", 1200, 900)
	p.Shows("live", "Cluster is healthy", first.Name)
	p.Do(chromedp.Evaluate[chromedp.Void](`window.sameDocument = true`))
	notReloaded := func(after string) {
		t.Helper()
		if !browser.Eval[bool](p, `window.sameDocument === true`) {
			t.Errorf("the page was reloaded after %s", after)
		}
	}

	loud := via.Run("--name", "loud", "--restart", "never", actor(t), "--", "say", `<script>window.harmed = 1</script>`,
		"err", "\x1b[31mred \u202e", "forever")[0]
	p.Wait(`document.querySelector('.figures li[data-state="running"] b').innerText === "1"`)
	runFailing(t, via, "--name", "doomed", "--restart", "never", actor(t), "--", "trap")
	p.Shows("doomed", "1 instance crashed and won't be restarted", "Cluster needs attention")
	notReloaded("a crash")

	// Guest output is shown as text, without being interpreted.
	output := b.Open(via.HTTP()+"/instances/"+loud.InstanceID, 1200, 900)
	output.Shows("live", "instance.started")
	output.Wait(`document.querySelectorAll("#log li").length === 2`)
	lines := browser.Eval[[]string](output, `[...document.querySelectorAll("#log li bdi")].map((line) => line.textContent)`)
	slices.Sort(lines) // the order of stdout and stderr is undefined
	if want := []string{`<script>window.harmed = 1</script>`, `red \u202e`}; !slices.Equal(lines, want) {
		t.Errorf("the output is %q, want %q", lines, want)
	}
	if browser.Eval[bool](output, `Boolean(window.harmed)`) {
		t.Error("the page executed a script from guest output")
	}

	// The leader fails.
	first.Kill()
	p.Wait(fmt.Sprintf(`!document.querySelector(".strip dd a").innerText.includes(%q)
		&& !document.body.innerText.includes("Can’t reach the leader.")`, first.Name))
	p.Shows("Node " + first.Name + " is dead")
	notReloaded("a failover")
	if second := c.Leader(); !strings.Contains(browser.Eval[string](p, `document.querySelector(".strip").innerText`),
		second.Name) {
		t.Errorf("the page does not show %s as the leader", second.Name)
	}
	first.Restart()
	p.Wait(`!document.body.innerText.includes("is dead")`)

	// The node that serves the page restarts.
	via.Kill()
	p.Wait(`document.getElementById("lost").innerText.startsWith("Disconnected since")`)
	via.Restart()
	p.Wait(`document.getElementById("lost").innerText === "" && document.getElementById("pulse").innerText === "live"`)
	c.WaitFormed(3)
	after := via.Run("--name", "afterwards", actor(t), "--", "forever")[0]
	p.Shows("afterwards")
	notReloaded("a restart of its node")
	p.Go(via.HTTP() + "/instances?q=" + after.InstanceID)
	p.Shows("afterwards", "1–1 of 1")
	for _, page := range []*browser.Page{p, output} {
		if faults := page.Faults(); len(faults) > 0 {
			t.Errorf("%q", faults)
		}
	}
}

func TestEveryNodesPageShowsLoadAndCalls(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	c.Any().Run("--name", "steady", "--count", "4", actor(t), "--", "tick", "100")
	b := browser.Start(t)
	for _, n := range c.Nodes() {
		signIn(t, b, n)
		p := b.Open(n.HTTP()+"/nodes", 1200, 900)
		p.Wait(`document.querySelectorAll(".tile").length === 2
			&& [...document.querySelectorAll(".tile .load")].every((load) => /CPU used/.test(load.innerText))`)
		p.Go(n.HTTP() + "/")
		p.Wait(`document.querySelectorAll(".chart").length >= 4
			&& document.querySelector(".chart .read").innerText.includes("running 4")`)
		p.Go(n.HTTP() + "/providers")
		p.Shows("raft:", "none in the last minute")
	}
	var history struct {
		Samples []struct {
			Instances map[string]int `json:"instances"`
		} `json:"samples"`
	}
	rig.Wait(t, "a sample of four running instances", 30*time.Second, func() error {
		getJSON(t, c.Any(), "/v1/history", &history)
		if n := len(history.Samples); n == 0 || history.Samples[n-1].Instances["running"] != 4 {
			return fmt.Errorf("%+v", history)
		}
		return nil
	})
}

// signIn signs a browser in to a node's page.
func signIn(t *testing.T, b *browser.Browser, n *rig.Node) {
	t.Helper()
	token, err := n.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	b.SignIn(n.HTTP(), token.Reveal())
}
