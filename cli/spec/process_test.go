package spec

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestOmitDevNeedsAProject(t *testing.T) {
	app := &cli.App{Flags: Flags(), Action: func(c *cli.Context) error {
		_, err := readProject(c)
		return err
	}}
	if err := app.Run([]string{"run", "--process", "--omit-dev"}); err == nil || !strings.Contains(err.Error(), "needs --project") {
		t.Errorf("got %v", err)
	}
}

func TestProcessWithAVolumeHasOneCopy(t *testing.T) {
	app := &cli.App{Flags: Flags(), Action: func(c *cli.Context) error {
		_, err := ForRun(c)
		return err
	}}
	err := app.Run([]string{"run", "--process", "--volume", "/data", "--count", "2", "shop.wasm"})
	if err == nil || !strings.Contains(err.Error(), "would have 2 copies") {
		t.Errorf("got %v", err)
	}
}

// A spec takes 0 for the usual ten seconds.
func TestStopTimeoutOfZeroIsRefused(t *testing.T) {
	app := &cli.App{Flags: Flags(), Action: func(c *cli.Context) error {
		_, err := ForRun(c)
		return err
	}}
	err := app.Run([]string{"run", "--process", "--stop-timeout", "0s", "shop.wasm"})
	if err == nil || !strings.Contains(err.Error(), "want 1s to 5m") {
		t.Errorf("got %v", err)
	}
}
