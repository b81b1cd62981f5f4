package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func TestCommandLinesAreReadAsPeopleTypeThem(t *testing.T) {
	for typed, want := range map[string]string{
		"ps -o json":                             "ps --output=json",
		"ps -ojson":                              "ps --output=json",
		"ps -o=json":                             "ps --output=json",
		"ps -aq":                                 "ps --all --quiet",
		"ps -aqojson":                            "ps --all --quiet --output=json",
		"ps -ao JSON":                            "ps --all --output=json",
		"ps -all -output json":                   "ps --all --output=json",
		"ps –all":                                "ps --all",
		"ps --all=yes --reverse=off":             "ps --all=true --reverse=false",
		"ps --status Running,CRASHED":            "ps --status=running,crashed",
		"logs web -f --tail 3":                   "logs --follow --tail=3 -- web",
		"logs web -f -- --tail":                  "logs --follow -- web --tail",
		"stop a - b":                             "stop -- a - b",
		"-ojson module ls":                       "module ls --output=json",
		"--addr :1 node drain --help a":          "node drain --addr=:1 --help",
		"help node drain":                        "node drain --help",
		"--version":                              "--version",
		"run --restart On_Failure a.wasm -- -aq": "run --restart=on-failure -- a.wasm -- -aq",
		"run a.wasm -ojson":                      "run -- a.wasm -ojson",
		"-- logs web -f":                         "logs --follow -- web",
		"h help":                                 "--help",
		"logs web -h":                            "logs --help",
		"logs web -h --help=no":                  "logs --help --help=false -- web",
	} {
		got, err := flags.Tidy(tree(), client.Flags(), strings.Fields("wasmatrix "+typed))
		if line := strings.Join(got[1:], " "); err != nil || line != want {
			t.Errorf("%s is read as %s, %v; want %s", typed, line, err, want)
		}
	}
}

func TestWrongFlagsAreExplained(t *testing.T) {
	for typed, want := range map[string]string{
		"ps --al":                     "unknown flag --al; did you mean --all?",
		"ps --format json":            "unknown flag --format; did you mean --output?",
		"ps -x":                       "unknown flag -x",
		"ps -aqx":                     "unknown flag -aqx",
		"logs web --folow":            "unknown flag --folow; did you mean --follow?",
		"run --memroy=1GiB x.wasm":    "unknown flag --memroy; did you mean --memory?",
		"run -e A=b x.wasm":           "unknown flag -e; did you mean --env?",
		"--versio":                    "unknown flag --versio; did you mean --version?",
		"-ojson":                      "COMMAND is missing",
		"--timeout x ps":              `--timeout "x": must be a duration such as 30s, 5m or 1d`,
		"node --frob":                 "unknown flag --frob",
		"ps -o":                       "--output needs a value: FORMAT",
		"ps --timeout soon":           `--timeout "soon": must be a duration such as 30s, 5m or 1d`,
		"ps --all=maybe":              `--all "maybe": must be true or false`,
		"run --count many x.wasm":     `--count "many": must be a whole number such as 3`,
		"ps --al --addr x --timeot 2": "unknown flag --al; did you mean --all?",
	} {
		if _, err := flags.Tidy(tree(), client.Flags(), strings.Fields("wasmatrix "+typed)); err == nil || err.Error() != want {
			t.Errorf("%s: %v\nwant %s", typed, err, want)
		}
	}
}

func TestVariablesAreReadLikeFlags(t *testing.T) {
	t.Setenv("WASMATRIX_ALL", "yes\r")
	t.Setenv("WASMATRIX_OUTPUT", `"JSON"`)
	t.Setenv("WASMATRIX_TIMEOUT", "\ufeff1d")
	args, err := flags.Tidy(tree(), client.Flags(), []string{"wasmatrix", "ps"})
	if err != nil || !wantsJSON(args) {
		t.Errorf("%q, %v", args, err)
	}
	t.Setenv("WASMATRIX_LIMIT", "x")
	if _, err := flags.Tidy(tree(), client.Flags(), []string{"wasmatrix", "ps"}); err == nil ||
		err.Error() != `WASMATRIX_LIMIT="x": must be a whole number such as 3` {
		t.Error(err)
	}
}

func TestUnknownCommandsAreCorrected(t *testing.T) {
	for _, c := range []struct{ group, typed, want string }{
		{"", "lgos", "logs"}, {"", "sp", "ps"}, {"", "rnu", "run"}, {"", "modules", "module"}, {"", "PS", "ps"},
		{"", "list", "ps"}, {"", "kill", "stop"}, {"", "rm", "stop"}, {"", "describe", "inspect"}, {"", "nodes", "members"},
		{"", "frobnicate", ""},
		{"module", "list", "ls"}, {"module", "remove", "rm"}, {"module", "show", "inspect"}, {"provider", "add", "start"},
		{"token", "delete", "revoke"}, {"node", "drian", "drain"},
	} {
		commands := tree().Commands
		if n := slices.IndexFunc(commands, func(one *cli.Command) bool { return one.Name == c.group }); n >= 0 {
			commands = commands[n].Subcommands
		}
		if got := usage.Similar(c.typed, commandNames(commands)); got != c.want {
			t.Errorf("%s %s is corrected to %q, want %q", c.group, c.typed, got, c.want)
		}
	}
}

// A synonym for nothing would hide a typo.
func TestSynonymsNameCommandsOrFlags(t *testing.T) {
	known := map[string]bool{}
	for name, c := range commands() {
		for word := range strings.FieldsSeq(name) {
			known[word] = true
		}
		for _, f := range c.Flags {
			known[f.Names()[0]] = true
		}
	}
	for _, set := range usage.Synonyms {
		if !known[set[0]] {
			t.Errorf("there is neither a command nor a flag %s", set[0])
		}
	}
}

func TestOnlyUpdateIgnoresVariablesBesideFlags(t *testing.T) {
	t.Setenv("WASMATRIX_MEMORY", "plenty")
	var said strings.Builder
	Main(strings.Fields("wasmatrix run --addr 127.0.0.1:1 --count 3 a.wasm"), &said, &said, Build{})
	if !strings.Contains(said.String(), `invalid size "plenty"`) {
		t.Errorf("run didn't read the variable: %s", &said)
	}
}

// Empty variables of lists are ignored. That once kept the constraints, which 64ca27c removes.
func TestEmptyVariableRemovesTheConstraintsInAnUpdate(t *testing.T) {
	t.Setenv("WASMATRIX_CONSTRAINT", "")
	t.Setenv("WASMATRIX_CAPABILITY", "")
	var changing []string
	app := tree()
	app.Command("update").Action = func(c *cli.Context) error {
		changing = spec.ChangingFlags(c)
		return nil
	}
	args, err := flags.Tidy(app, client.Flags(), strings.Fields("wasmatrix update web m.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	if err := app.Run(args); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(changing, []string{"constraint"}) {
		t.Errorf("the update changes %q", changing)
	}
}

// 64ca27c prints the help for these command lines, but bf415049 rejected them.
func TestCommandLinesWithoutACommandPrintTheHelp(t *testing.T) {
	for _, args := range [][]string{{"help", ""}, {"--help=false"}, {"--version=false"}} {
		var said strings.Builder
		code := Main(append([]string{"wasmatrix"}, args...), &said, &said, Build{})
		if code != exit.Done || !strings.Contains(said.String(), "USAGE:") {
			t.Errorf("%q has exit code %d: %s", args, code, &said)
		}
	}
}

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
