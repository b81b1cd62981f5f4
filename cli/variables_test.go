package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/spec"
)

// Templates of services and CI jobs leave variables empty. The library reads that as one empty
// value, which commands would reject.
func TestEmptyVariablesOfListsAreIgnored(t *testing.T) {
	for _, name := range []string{"env", "capability", "http", "files", "secret"} {
		t.Setenv(flags.EnvName(name), "")
	}
	app := tree()
	app.Command("run").Action = func(c *cli.Context) error {
		_, err := spec.ForRun(c)
		return err
	}
	args, err := flags.Tidy(app, client.Flags(), strings.Fields("wasmatrix run m.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	if err := app.Run(args); err != nil {
		t.Error(err)
	}
	if _, ok := os.LookupEnv("WASMATRIX_ENV"); !ok {
		t.Error("the variable is gone, so app files can't use it")
	}
	var help strings.Builder
	if code := Main(strings.Fields("wasmatrix run --help m.wasm"), &help, &help, Build{}); code != exit.Done ||
		!strings.Contains(help.String(), "$WASMATRIX_ENV") {
		t.Errorf("the help has exit code %d, and must name the variable:\n%s", code, &help)
	}
}

// A reload compares these texts. It once missed changes of numbers that had their default before.
func TestSettingsKeepDefaultsApartFromValues(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.yaml")
	for _, c := range []struct{ file, flag, want string }{
		{"log-level: info", "timing-multiplier", "1"},
		{"timing-multiplier: 2.5", "timing-multiplier", "2.5"},
		{`log-level: " debug "`, "log-level", "debug"},
	} {
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		app := &cli.App{Commands: []*cli.Command{{Name: "agent", Flags: agentFlags()}}}
		app.Command("agent").Action = func(command *cli.Context) error {
			s, err := readSettings(command)
			if err != nil {
				return err
			}
			if got := s.value(flags.Find(s.Command.Flags, c.flag)).text; got != c.want {
				t.Errorf("with %q, %s is %q, want %q", c.file, c.flag, got, c.want)
			}
			return nil
		}
		if err := app.Run([]string{"wasmatrix", "agent", "--config", path}); err != nil {
			t.Fatal(err)
		}
	}
}
