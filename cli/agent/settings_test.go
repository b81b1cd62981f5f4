package agent

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
)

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
		app := &cli.App{Commands: []*cli.Command{{Name: "agent", Flags: Flags()}}}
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
