package deploy

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func TestComponentsMeanTheSameAsFlags(t *testing.T) {
	for settings, flags := range map[string]string{
		"": "",
		`restart: On_Failure, max-retries: "3", backoff: 2`:  "--restart on-failure --max-retries 3 --backoff 2s",
		`cpu: 0.5, cpu-hard: yes, fuel: 5e9, memory: 32 MiB`: "--cpu 500 --cpu-hard --fuel 5000000000 --memory 32MiB",
		`http: [/a, /b], http-reuse: off, http-check: /a`:    "--http /a --http /b --http-check /a",
		`http: /, http-max-body: 2 GiB`:                      "--http / --http-max-body 2147483648",
		`http: /, start-timeout: 20 m`:                       "--http / --start-timeout 20m",
		`env: {A: "@me", B: "x,y"}, secret: {C: key}`:        "--env A=@@me --env B=x,y --secret C=key",
		`capability: {kv: [kv:read, kv:write]}`:              "--capability kv=kv:read,kv:write",
		`schedule: "@daily", constraint: zone=a`:             "--schedule @daily --constraint zone=a",
	} {
		t.Run(flags, func(t *testing.T) {
			var want *spec.Request
			run := &cli.Command{Name: "run", Flags: spec.Flags(), Action: func(c *cli.Context) (err error) {
				want, err = spec.ForRun(c)
				return err
			}}
			app := &cli.App{Commands: []*cli.Command{run}, DisableSliceFlagSeparator: true}
			if err := app.Run(strings.Fields("wasmatrix run --name a.b " + flags + " m.wasm")); err != nil {
				t.Fatal(err)
			}
			t.Setenv("WASMATRIX_MEMORY", "1GiB") // must not matter for a file
			file, err := appfile.Parse("f", []byte("{app: a, components: {b: {module: m.wasm, "+settings+"}}}"),
				appfile.Options{Settings: Settings(), Similar: usage.Similar, Lookup: os.LookupEnv})
			if err != nil {
				t.Fatal(err)
			}
			got, err := (&Source{File: file}).component(file.Components[0], io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			if got.request.Spec.ModuleHash = ""; !proto.Equal(got.request.Spec, want.Spec) {
				t.Errorf("got  %v\nwant %v", got.request.Spec, want.Spec)
			}
		})
	}
}

// Three cron triggers filled a host with 1 GB.
func TestCronTriggerReservesOnlyStatedMemory(t *testing.T) {
	for stated, want := range map[string]bool{"": false, "wasmatrix.memory = '256MiB'": true} {
		text := "name = 'a'\nmain = 'a.js'\ntriggers.crons = ['0 * * * *']\n" + stated
		var opts wrangler.Options
		opts.Settings, opts.Similar, opts.Getenv = Settings(), usage.Similar, os.Getenv
		app, err := wrangler.Translate("wrangler.toml", []byte(text), opts)
		if err != nil {
			t.Fatal(err)
		}
		cron, err := (&Source{File: app.File}).component(app.File.Components[1], io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if got := cron.message(); got.GetMemoryStated() != want || got.GetSpec().GetMemoryUnreserved() {
			t.Errorf("with %q, the request has %v", stated, got)
		}
	}
}
