package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// pictures compares the package sharp on a node with the same in Node.js.
func pictures(b *bench) {
	dir := b.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(b.root, "bench", "testdata", "pictures"))); err != nil {
		b.Fatal(err)
	}
	runIn(b, dir, "npm", "install", "--no-audit", "--no-fund", "--loglevel", "error")
	runIn(b, dir, "node", "draw.js")
	ours := observe(deployFramework(b, b.product.WithJavaScript(b), dir))

	address := freeport.Addr(b)
	host, port, _ := net.SplitHostPort(address) // it has both
	node := exec.Command("node", filepath.Join(dir, "server.js"))
	node.Env = append(os.Environ(), "HOST="+host, "PORT="+port)
	runNative(b, node, (*exec.Cmd).Start)
	peer := observed{"http://" + address, node.Process.Pid}
	rig.Wait(b, "Node.js", time.Minute, func() error { return getOK(peer.url) })

	compareCPU(b, "a JPEG of 12 megapixels to a thumbnail", 10, "/thumbnail", ours, peer)
	compareCPU(b, "the same with an orientation and Display P3, to a WebP of 1080 pixels", 0, "/phone", ours, peer)
	compareCPU(b, "a PNG of 1920 pixels to one of 800", 0, "/screen", ours, peer)
	compareCPU(b, "a JPEG of 400 pixels to a WebP of 64", 0, "/avatar", ours, peer)
	waits := visitWhile(b, ours.url, func() { ours.turn(b, "/phone", 3*time.Second) })
	report(b, "other requests of the process meanwhile: the longest wait is "+show(slices.Max(waits), "")+"; p99",
		quantile(waits, 0.99), 0, "")
}
