package main

import (
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// releaseWithOlderEngine is version 0.4.
const releaseWithOlderEngine = "983dede2"

// renderInScripts compares the CPU time of fresh guests with that in version 0.4, or in the version
// that -against names.
func renderInScripts(b *bench) {
	other := rig.NewProduct(b.against)
	if b.against == "" {
		var err error
		if other, err = rig.BuildRevision(releaseWithOlderEngine, b.TempDir()); err != nil {
			b.Fatal(err)
		}
	}
	args := []string{"--memory", "128MiB", filepath.Join(javaScriptDir(b), "all.js")}
	ours, peer := observeInNode(b, b.product, args...), observeInNode(b, other, args...)
	most := map[string]float64{"/page": 0.85, "/react": 0.85}
	for _, h := range handlersInJavaScript {
		sameAnswers(b, h, []server{{"fresh", ours.url}, {inOtherVersion, peer.url}})
		compareCPU(b, h.what, most[h.path], h.path, ours, peer)
	}
}
