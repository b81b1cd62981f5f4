package cli

import (
	"cmp"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/flags"
)

func TestConfigurationReferenceIsUpToDate(t *testing.T) {
	clitest.Golden(t, filepath.Join("..", "docs", "reference", "configuration.md"), []byte(configuration()))
}

func configuration() string {
	var b strings.Builder
	b.WriteString("# Node configuration\n\n" +
		"<!-- Generated from the flags of `wasmatrix agent` by `go test ./cli -update`. -->\n\n" +
		"You can set each option with a flag of `wasmatrix agent`, an environment variable, or a key in a configuration\n" +
		"file (`--config FILE`). Flags override environment variables, environment variables override the file, and the\n" +
		"file overrides the defaults. An empty environment variable counts as unset.\n\n" +
		"## The configuration file\n\n" +
		"The file is a YAML map. Its keys are the names of the flags:\n\n" +
		"```yaml\nbind: 10.0.0.7\njoin: [10.0.0.5, 10.0.0.6]\nlabel: {zone: a, disk: ssd}\nmax-memory: 8GiB\n```\n\n" +
		"Write sizes like `8GiB`, and durations like `30s` or `2m`. Quotes are optional, and each value may also be\n" +
		"written as on the command line: `join: 10.0.0.5,10.0.0.6` or `label: zone=a`. Relative paths start at the\n" +
		"node's working directory. Unknown keys, duplicate keys and invalid values are errors, reported with file,\n" +
		"line and column.\n" +
		"[deploy/wasmatrix.yaml](../../deploy/wasmatrix.yaml) is a commented template.\n\n" +
		"## Check the configuration\n\n" +
		"Run `wasmatrix agent --check-config` with the same flags and environment as the node. If the configuration is\n" +
		"valid, it prints `ok` and every setting that differs from its default, with its source, and exits with 0.\n" +
		"Otherwise it lists all problems and exits with 2. It changes nothing, so it is safe to use on a host with a\n" +
		"running node.\n\n" +
		"## Reload the configuration\n\n" +
		"Send SIGHUP to the node (`systemctl reload wasmatrix`) to reload its file. Settings marked *reload* below\n" +
		"change immediately. The node logs a warning for every other changed setting: those need a restart. If the new\n" +
		"file is invalid, the node logs the problems and keeps its current settings. A reload also resets a log level\n" +
		"that was changed with `wasmatrix operator log-level`.\n\n" +
		"## Settings\n\n" +
		"| key | type | default | description | flag | environment variable | applied on |\n" +
		"| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, f := range agent.Flags() {
		doc := f.(cli.DocGenerationFlag) // see TestEveryFlagHasHelpAndEnvironmentVariable
		name, key, when := f.Names()[0], "`"+f.Names()[0]+"`", "restart"
		if slices.Contains(agent.CommandLineOnly, name) {
			key, when = "", ""
		}
		if agent.Reloadable(name) {
			when = "reload"
		}
		fallback := strings.Trim(doc.GetDefaultText(), `"`)
		fmt.Fprintf(&b, "| %s | %s | %s | %s | `--%s` | `%s` | %s |\n", key, valueKind(f), cmp.Or(fallback, "none"),
			placeholder.ReplaceAllString(doc.GetUsage(), "$1"), name, doc.GetEnvVars()[0], when)
	}
	return b.String()
}

func valueKind(f cli.Flag) string {
	switch f := f.(type) {
	case *cli.StringSliceFlag:
		if flags.ValueName(f) == "K=V" {
			return "map"
		}
		return "list"
	case *cli.GenericFlag:
		if _, ok := f.Value.(flag.Getter).Get().(time.Duration); ok {
			return "duration"
		}
		return "number"
	case *cli.BoolFlag:
		return "boolean"
	}
	if flags.ValueName(f) == "SIZE" {
		return "size"
	}
	return "string"
}
