package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/exit"
)

// wasmatrix.schema.json is generated from the flags by `go test ./cli -update`.
func TestSchemaIsUpToDate(t *testing.T) {
	schema, err := appfile.Schema(deploy.Settings())
	if err != nil {
		t.Fatal(err)
	}
	clitest.Golden(t, filepath.Join("..", "wasmatrix.schema.json"), schema)
}

func TestWrongSettingsAreFoundWithoutACluster(t *testing.T) {
	t.Chdir(t.TempDir())
	for settings, want := range map[string]string{
		"htpp: /":                            `6:5: unknown key "htpp"; did you mean "http"?`,
		"replicas: 2":                        `6:5: unknown key "replicas"; did you mean "count"?`,
		"count: three":                       `6:12: count "three": must be a whole number`,
		"count: -1":                          `6:12: component api: count -1: must be between`,
		"http: 8080:80":                      `6:11: component api: http "8080:80": must be [HOST]/PATH`,
		"http: /a\n    restart: always":      "7:14: component api: restart can't be used with http",
		"memory: 64\n    count: 2":           "6:13: component api: memory limit of 64 bytes",
		"count: 1\n    schedule: 61 * * *":   "7:15: component api: ",
		"http: /a\n    http-check: /b":       "7:17: component api: check path",
		"files: nowhere":                     "6:12: component api: files nowhere",
		"static: .":                          "6:13: component api: static serves files without a module",
		"http: /":                            "4:3: component api: component web already serves the route /",
		"count: 1\n  job: {module: no.wasm}": "7:17: component job: read the module",
	} {
		file := "app: a\ncomponents:\n  web: {module: wasmatrix.yml, http: /}\n  api:\n    module: wasmatrix.yml\n    " + settings
		if err := os.WriteFile("wasmatrix.yml", []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		var stderr bytes.Buffer
		code := Main([]string{"wasmatrix", "deploy", "--addr", "unix://" + filepath.Join(t.TempDir(), "none")}, io.Discard, &stderr, Build{})
		if code != exit.Usage || !strings.HasPrefix(stderr.String(), "error: wasmatrix.yml:"+want) {
			t.Errorf("%s: exit code %d, %swant %s", settings, code, &stderr, want)
		}
	}
}
