package cli

import (
	"os"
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
