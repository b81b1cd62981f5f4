package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// previousRelease is version 0.7.
const previousRelease = "08e7be56"

// notSlower is the least speed, compared to the other version.
const notSlower = 0.97

// otherVersion returns the previous release, or the version that -against names.
func otherVersion(b *bench) rig.Product {
	if b.against != "" {
		return rig.NewProduct(b.against)
	}
	other, err := rig.BuildRevision(previousRelease, b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	return other
}

// reportGain reports how many times less CPU time a request takes than in the other version. The
// machine's speed changes within seconds, so the turns are short.
func reportGain(b *bench, what string, path string, ours, other observed) float64 {
	const warming, rounds, length = 3, 20, 200 * time.Millisecond
	sameAnswers(b, handler{path: path, what: what, random: true}, []server{{"this version", ours.url}, {"the other", other.url}})
	var cpu [2][]time.Duration
	for round := range warming + rounds {
		for n, s := range []observed{ours, other} {
			if used, _ := s.turn(b, path, length); round >= warming {
				cpu[n] = append(cpu[n], used)
			}
		}
	}
	now, before := quantile(cpu[0], 0.5), quantile(cpu[1], 0.5)
	b.Logf("  %s takes %v of CPU time, and %v in the other version", what, now, before)
	gain := before.Seconds() / now.Seconds()
	b.reportLeast(what, gain, notSlower)
	return gain
}

// speedOfScripts compares the ordinary handlers with the other version.
func speedOfScripts(b *bench) {
	other := otherVersion(b)
	for _, v := range []variant{{name: "fresh"}, reused} {
		args := slices.Concat(v.flags, []string{"--memory", "128MiB", filepath.Join(javaScriptDir(b), "all.js")})
		ours, theirs := observeInNode(b, b.product, args...), observeInNode(b, other, args...)
		for _, h := range handlersInJavaScript {
			sameAnswers(b, h, []server{{v.name, ours.url}, {"the other version", theirs.url}})
			reportGain(b, fmt.Sprintf("%s, %s", h.what, v.name), h.path, ours, theirs)
		}
	}
}

// speedOfFrameworks compares the frameworks' pages with the other version.
func speedOfFrameworks(b *bench) {
	f, other := rig.InstallFrameworks(b), otherVersion(b)
	var fresh, lasting []float64
	for _, app := range workerFrameworks {
		dir := f.Build(b, app)
		ours, theirs := deployFramework(b, b.product, dir), deployFramework(b, other, dir)
		fresh = append(fresh, reportGain(b, app+" in a fresh guest", "/", observe(ours), observe(theirs)))
		reuseGuests(ours)
		reuseGuests(theirs)
		lasting = append(lasting, reportGain(b, app+" in a reused guest", "/", observe(ours), observe(theirs)))
		ours.Kill()
		theirs.Kill()
	}
	b.reportLeast("geometric mean in fresh guests", geometricMean(fresh), notSlower)
	b.reportLeast("geometric mean in reused guests", geometricMean(lasting), notSlower)
	for _, app := range nodeServers {
		dir := f.Build(b, app.dir)
		ours, theirs := deployServer(b, b.product, dir), deployServer(b, other, dir)
		report(b, "memory of that idle process, compared to the other version: "+app.what,
			idleProcessBytes(b, ours)/idleProcessBytes(b, theirs), 1.05, "times")
		lasting = append(lasting, reportGain(b, app.what, "/", observe(ours), observe(theirs)))
		ours.Kill()
		theirs.Kill()
	}
	b.reportLeast("geometric mean in reused guests and processes", geometricMean(lasting), notSlower)
}

// idleProcessBytes returns the bytes of a node's only process after its first request.
func idleProcessBytes(b *bench, n *rig.Node) float64 {
	rig.Wait(b, "the first answer", time.Minute, func() error { return getOK(observe(n).url) })
	settle(3 * time.Second) // until the node reports the usage
	return float64(n.PS()[0].Usage.MemoryBytes)
}
