package deploy

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func TestGoServersAreProcessesAndRowsComeWithAVolume(t *testing.T) {
	const handler = `package routes; import h "github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"; func init() { h.Handle(nil) }`
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":           {Data: []byte("module shop")},
		"server/main.go":   {Data: []byte(`package main; import (_ "net/http"; _ "shopping/routes")`)},
		"handler/main.go":  {Data: []byte(`package main; import _ "shop/routes"`)},
		"routes/routes.go": {Data: []byte(handler)},
	})
	if err != nil {
		t.Fatal(err)
	}
	const writes = ", capability: {sql: [sql:read, sql:write]}"
	for _, c := range []struct{ module, settings, want string }{
		{"server", "http: /", `process true, volume ""`},
		{"server", "http: /, capability: {sql: [sql:read]}, count: 2", `process true, volume ""`},
		{"server", "http: /" + writes, `process true, volume "/"`},
		{"server", "http: /, volume-size: 1GiB" + writes, `process true, volume "/"`},
		{"server", "http: /, volume: /data" + writes, `process true, volume "/data"`},
		{"server", "http: /, volume: None" + writes, `process true, volume ""`},
		{"server", "http: /, volume: none, volume-size: 1GiB" + writes, "needs a --volume"},
		{"server", "http: /, count: 2" + writes, `process true, volume "/"`},
		{"server", "http: /, process: false, volume: /data", "only a process has a --volume"},
		{"server", "http: /, process: false, count: 2" + writes, `process false, volume ""`},
		{"server", "http: /, http-reuse: true", `process false, volume ""`},
		{"server", "http: /, warm: /", `process false, volume ""`},
		{"server", "release-step: true" + writes, `process false, volume ""`},
		{"server", "release-step: true, process: true" + writes, `process true, volume ""`},
		{"server", "schedule: '@daily', process: true" + writes, `process true, volume ""`},
		{"handler", "http: /" + writes, `process false, volume ""`},
		{"main.js", "http: /" + writes, `process false, volume ""`},
		{"main.js", "project: ., schedule: '@daily'", `process true, volume ""`},
		{"main.js", "project: ., process: false", "--project needs --process"},
		{"main.js", "process: true" + writes, `process true, volume "/"`},
	} {
		text := fmt.Sprintf("{app: a, components: {b: {module: %q, %s}}}", filepath.Join(dir, c.module), c.settings)
		file, err := appfile.Parse("f", []byte(text),
			appfile.Options{Settings: Settings(), Similar: usage.Similar, Lookup: os.LookupEnv})
		if err != nil {
			t.Fatal(err)
		}
		one, err := (&Source{File: file}).component(file.Components[0], io.Discard)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("process %t, volume %q", one.request.Spec.GetProcess(), one.request.Spec.GetVolume())
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: got %s, want %s", c.module, c.settings, got, c.want)
		}
	}
}
