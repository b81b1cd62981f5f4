//go:build all

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The server replaces a module that the deploy has translated, and deletes a file.
const shippedServer = `const fs = require('fs');
const seen = [require('./settings.js').title, fs.existsSync('setup.txt')].join();
require('http').createServer((request, response) => {
  if (request.url === '/save') {
    fs.writeFileSync('settings.js', 'exports.title = "saved"');
    fs.unlinkSync('setup.txt');
  }
  response.end(seen);
}).listen(3000);`

func TestChangedShippedFileStopsADeployUntilTheUserChooses(t *testing.T) {
	t.Parallel()
	n, dir := product.WithJavaScript(t).Form(t, 1).Any(), t.TempDir()
	deploy := func(title string, flags ...string) (notes string, _ error) {
		t.Helper()
		for name, content := range map[string]string{
			"server.js": shippedServer, "settings.js": "export const title = '" + title + "'", "setup.txt": "once",
			"wasmatrix.yaml": `{app: shop, components: {web: {module: server.js, project: ., process: true, volume: /,
				writable-files: true, http: /}}}`,
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var result struct{ Cautions []string }
		err := n.TryJSON(&result, slices.Concat([]string{"deploy", "--timeout", "2m"}, flags, []string{dir})...)
		return strings.Join(result.Cautions, "\n"), err
	}
	serves := func(path, want string) {
		t.Helper()
		rig.Wait(t, want, 2*time.Minute, func() error { return hostAnswerHas(n, "shop.test", path, "200 "+want) })
	}
	if notes, err := deploy("first"); notes != "" || err != nil {
		t.Fatalf("the first deploy says:\n%s\n%v", notes, err)
	}
	serves("/save", "first,true")

	if _, err := deploy("second", "--yes"); err == nil || !strings.Contains(err.Error(), "volume rm shop.web /app/settings.js") {
		t.Fatalf("got %v, want a conflict", err)
	}
	serves("/", "first,true")
	if _, err := deploy("second", "--keep-changed"); err != nil {
		t.Fatal(err)
	}
	notes, err := deploy("second")
	if err != nil {
		t.Fatal(err)
	}
	serves("/", "saved,false")
	saved := time.Now()
	commands := regexp.MustCompile("`wasmatrix (volume .*)`").FindAllStringSubmatch(notes, -1)
	if len(commands) != 1 || commands[0][1] != "volume rm shop.web /app/settings.js" {
		t.Fatalf("the second deploy says:\n%s", notes)
	}
	n.JSON(new(any), strings.Fields(commands[0][1])...)
	serves("/", "second,false")

	n.JSON(new(any), "app", "restore", "--yes", "--timeout", "2m", "--to", saved.Format(time.RFC3339Nano), "shop")
	serves("/", "saved,false")
}
