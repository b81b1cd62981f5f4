package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

// wasmatrix.schema.json is generated from the flags by `go test ./cli -update`.
func TestSchemaIsUpToDate(t *testing.T) {
	schema, err := appfile.Schema(appSettings())
	if err != nil {
		t.Fatal(err)
	}
	clitest.Golden(t, filepath.Join("..", "wasmatrix.schema.json"), schema)
}

func TestComponentsMeanTheSameAsFlags(t *testing.T) {
	for settings, flags := range map[string]string{
		"": "",
		`restart: On_Failure, max-retries: "3", backoff: 2`:  "--restart on-failure --max-retries 3 --backoff 2s",
		`cpu: 0.5, cpu-hard: yes, fuel: 5e9, memory: 32 MiB`: "--cpu 500 --cpu-hard --fuel 5000000000 --memory 32MiB",
		`http: [/a, /b], http-reuse: off, http-check: /a`:    "--http /a --http /b --http-check /a",
		`env: {A: "@me", B: "x,y"}, secret: {C: key}`:        "--env A=@@me --env B=x,y --secret C=key",
		`capability: {kv: [kv:read, kv:write]}`:              "--capability kv=kv:read,kv:write",
		`schedule: "@daily", constraint: zone=a`:             "--schedule @daily --constraint zone=a",
	} {
		t.Run(flags, func(t *testing.T) {
			var want *startRequest
			run := &cli.Command{Name: "run", Flags: specFlags(), Action: func(c *cli.Context) (err error) {
				want, err = runRequest(c)
				return err
			}}
			app := &cli.App{Commands: []*cli.Command{run}, DisableSliceFlagSeparator: true}
			if err := app.Run(strings.Fields("wasmatrix run --name a.b " + flags + " m.wasm")); err != nil {
				t.Fatal(err)
			}
			t.Setenv("WASMATRIX_MEMORY", "1GiB") // must not matter for a file
			file, err := appfile.Parse("f", []byte("{app: a, components: {b: {module: m.wasm, "+settings+"}}}"),
				appfile.Options{Settings: appSettings(), Similar: usage.Similar, Lookup: os.LookupEnv})
			if err != nil {
				t.Fatal(err)
			}
			got, err := (&appSource{File: file}).component(file.Components[0], io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			if got.request.spec.ModuleHash = ""; !proto.Equal(got.request.spec, want.spec) {
				t.Errorf("got  %v\nwant %v", got.request.spec, want.spec)
			}
		})
	}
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
