//go:build all

package bindings_test

import (
	"bufio"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	esbuild "github.com/evanw/esbuild/pkg/api"
)

var update = flag.Bool("update", false, "write the golden files from the answers of Miniflare; needs WASMATRIX_TEST_LARGE=1")

//test:large
func TestLargeMiniflareAndORMsGiveTheGoldenAnswers(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs Miniflare; set WASMATRIX_TEST_LARGE=1")
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(scripts)))
	install := exec.CommandContext(t.Context(), "npm", "install", "--no-audit", "--no-fund")
	install.Dir = dir
	if output, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm install: %v\n%s", err, output)
	}
	for app, names := range map[string][]string{"app.js": ofApp, "orm.js": ofORM, "platform.js": ofPlatform} {
		url := startMiniflare(t, dir, app)
		for _, name := range names {
			got := get(t, url+"/"+name)
			if *update {
				must(t, os.WriteFile(golden(name), []byte(got), 0o600))
			}
			compare(t, "Miniflare", name, got)
		}
	}
	t.Run("ORMs", func(t *testing.T) { compareOurs(t, dir, "orm.js", ofORM) })
}

func startMiniflare(t *testing.T, dir, app string) (url string) {
	t.Helper()
	bundle := filepath.Join(dir, "bundled-"+app)
	built := esbuild.Build(esbuild.BuildOptions{
		EntryPoints: []string{filepath.Join(dir, app)}, Bundle: true, Format: esbuild.FormatESModule, Outfile: bundle, Write: true,
		External: []string{"node:*", "cloudflare:*"},
	})
	if len(built.Errors) > 0 {
		t.Fatal(esbuild.FormatMessages(built.Errors, esbuild.FormatMessagesOptions{}))
	}
	node := exec.Command("node", "miniflare.js", bundle) //nolint:noctx // it must end workerd first
	node.Dir, node.Stderr = dir, t.Output()
	input, err := node.StdinPipe()
	must(t, err)
	output, err := node.StdoutPipe()
	must(t, err)
	must(t, node.Start())
	t.Cleanup(func() {
		must(t, input.Close())
		must(t, node.Wait())
	})
	if url, err = bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatalf("Miniflare has not started; it needs Node.js 22 or later: %v", err)
	}
	return strings.TrimSpace(url)
}
