package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/flags"
)

// docs/reference/cli.md is generated from the command tree.
func TestReferenceIsUpToDate(t *testing.T) {
	clitest.Golden(t, filepath.Join("..", "docs", "reference", "cli.md"), []byte(reference()))
}

// flagOnly reports whether a flag has no environment variable. A variable that is set for another
// command must not confirm anything destructive, or change a list: WASMATRIX_QUIET is for tokens.
// WASMATRIX_NAME is the name of a node, so only agent reads it.
func flagOnly(command, flag string) bool {
	if strings.HasPrefix(command, "queue ") && slices.Contains([]string{"all", "dead", "held", "limit", "delay", "key"}, flag) {
		return true
	}
	if slices.Contains(strings.Fields(map[string]string{
		"logs": "until level status path release request slow errors", "status": "check", "alert add": "format", "kv put": "value ttl",
		"app restore": "plan with-release", "object ls": "limit", "exec": "stdin no-pause run-timeout", "dns set": "adopt",
		"app clone":    "old-alarms",
		"app previews": "domain ttl public basic-auth secret plain allow provider schedules old-jobs old-alarms",
	}[strings.Replace(command, "app logs", "logs", 1)]), flag) {
		return true
	}
	if strings.HasPrefix(command, "cluster ") { // they change hosts, and WASMATRIX_TIMEOUT is for one call
		return flag != "output"
	}
	switch flag {
	case "yes", "force", "overwrite", "recursive":
		return true
	case "list", "dump", "load", "import", "delete", "deleted", "restore", "as", "from":
		return command == "app restore" || command == "sql"
	case "name":
		return command != "agent"
	case "to":
		return command != "operator raft transfer" // the variable is for a node
	case "baseline", "keep-changed", "without-jobs", "spreadsheet": // they change data, so each command must ask for them
		return true
	case "data", "complete", "incomplete": // the same
		return true
	case "preview", "previews": // an empty variable would mean production
		return true
	case "ssh": // a variable would seem to apply to all commands
		return true
	case "app":
		return command == "token create"
	case "count":
		return command == "update" // the variable is for run
	case "data-dir":
		return command == "dev" // the variable is for the host's own node
	case "quiet":
		return !strings.Contains(command, "token")
	}
	return false
}

func TestEveryFlagHasHelpAndEnvironmentVariable(t *testing.T) {
	for name, c := range commands() {
		for _, f := range c.Flags {
			doc, ok := f.(cli.DocGenerationFlag)
			if !ok {
				t.Fatalf("%s: flag %v has no documentation", name, f.Names())
			}
			var want []string
			if !flagOnly(name, f.Names()[0]) {
				want = []string{flags.EnvName(f.Names()[0])}
			}
			if !slices.Equal(doc.GetEnvVars(), want) {
				t.Errorf("%s --%s: environment variables %q, want %q", name, f.Names()[0], doc.GetEnvVars(), want)
			}
			if doc.GetUsage() == "" {
				t.Errorf("%s --%s has no help", name, f.Names()[0])
			}
		}
	}
}

func tree() *cli.App { return newApp(io.Discard, io.Discard, Build{}) }

// commands returns all commands without subcommands, by their full names.
func commands() map[string]*cli.Command {
	all := map[string]*cli.Command{}
	var add func(prefix string, list []*cli.Command)
	add = func(prefix string, list []*cli.Command) {
		for _, c := range list {
			if len(c.Subcommands) == 0 {
				all[prefix+c.Name] = c
			}
			add(prefix+c.Name+" ", c.Subcommands)
		}
	}
	add("", tree().Commands)
	return all
}

func reference() string {
	var b strings.Builder
	b.WriteString("# Command line\n\n<!-- Generated from the command tree by `go test ./cli -update`. -->\n\n" +
		"Flags may come before or after arguments, except for `run`, `update` and `dev`, whose flags come before the module.\n" +
		"`-aojson` is short for `-a -o json`.\n" +
		"Most flags can also be set with an environment variable; a flag overrides its variable.\n\n" +
		"Results go to stdout and diagnostics to stderr. Exit codes: 0 for success, 1 if the operation failed, 2 for a usage error.\n" +
		"`deploy` has [two more](apps.md#output-and-exit-codes).\n" +
		"Errors have the form `error: MESSAGE (ERROR_CODE)`, or are JSON with `-o json`.\n\n" +
		"On a narrow terminal, tables shorten long cells and hide the least important columns; an … in the heading marks that.\n" +
		"Pipes get complete tables. States and errors are colored on a terminal, unless `NO_COLOR` is set or `TERM` is `dumb`.\n" +
		"`CLICOLOR_FORCE=1` forces colors.\n\n" +
		"Ctrl-C ends a command immediately, with exit code 130. `agent` leaves the cluster first and exits with 0.\n\n" +
		"A SIZE is a number with a unit, such as 64MiB (67,108,864 bytes) or 64MB (64,000,000 bytes), or a number of bytes.\n" +
		"A TIME is a number with a unit, such as 500ms, 10s, 2m or 1d. Without a unit, it counts seconds.\n\n" +
		"## Common flags\n\nCommands that connect to a cluster have these flags.\n" + flagTable(flagRows(client.Flags())))
	for _, c := range tree().Commands {
		if c.Hidden {
			continue
		}
		describe(&b, "", c)
	}
	return b.String()
}

func describe(b *strings.Builder, prefix string, c *cli.Command) {
	if len(c.Subcommands) > 0 {
		for _, sub := range c.Subcommands {
			describe(b, prefix+c.Name+" ", sub)
		}
		return
	}
	synopsis := "wasmatrix " + prefix + c.Name
	if len(c.Flags) > 0 {
		synopsis += " [flags]"
	}
	if args := strings.TrimSpace(c.ArgsUsage); args != "" {
		synopsis += " " + args
	}
	fmt.Fprintf(b, "\n## wasmatrix %s%s\n\n`%s`: %s.\n", prefix, c.Name, synopsis, c.Usage)
	if c.Description != "" {
		fmt.Fprintf(b, "\n%s\n", c.Description)
	}
	if prefix+c.Name == "agent" {
		b.WriteString("\nThe [node configuration](configuration.md#settings) lists its flags.\n")
		return
	}
	own, shared := flagRows(c.Flags), ""
	if rest, names := without(own, client.Flags()); len(names) == len(client.Flags()) {
		own, shared = rest, "\nThe [common flags](#common-flags) apply.\n"
	} else if len(names) >= fewestShared {
		own, shared = rest, "\nThese [common flags](#common-flags) apply: "+strings.Join(names, ", ")+".\n"
	}
	if rest, names := without(own, commands()["run"].Flags); len(names) >= fewestShared && prefix+c.Name != "run" {
		own, shared = rest, "\nThese flags of [`run`](#wasmatrix-run) apply: "+strings.Join(names, ", ")+".\n"+shared
	}
	b.WriteString(flagTable(own) + shared)
}

// fewestShared is the number of flags from which a link is better than their rows.
// TestReleasedNamesStay follows such links.
const fewestShared = 3

// without returns the rows that describe none of some flags, and the names in the other rows.
func without(rows []string, some []cli.Flag) (rest, names []string) {
	rest = slices.Clone(rows)
	for _, f := range some {
		if at := slices.Index(rest, flagRow(f)); at >= 0 {
			rest, names = slices.Delete(rest, at, at+1), append(names, "`--"+f.Names()[0]+"`")
		}
	}
	return rest, names
}

func flagTable(rows []string) string {
	if len(rows) == 0 {
		return ""
	}
	return "\n| flag | default | meaning | environment |\n| --- | --- | --- | --- |\n" + strings.Join(rows, "")
}

func flagRows(all []cli.Flag) []string {
	rows := make([]string, len(all))
	for n, f := range all {
		rows[n] = flagRow(f)
	}
	return rows
}

var placeholder = regexp.MustCompile("`([^`]+)`")

func flagRow(f cli.Flag) string {
	doc := f.(cli.DocGenerationFlag) // see TestEveryFlagHasHelpAndEnvironmentVariable
	value := ""
	if m := placeholder.FindStringSubmatch(doc.GetUsage()); m != nil {
		value = " " + m[1]
	}
	var names []string
	for _, name := range f.Names() {
		if len(name) == 1 {
			names = append(names, "`-"+name+value+"`")
		} else {
			names = append(names, "`--"+name+value+"`")
		}
	}
	fallback := strings.Trim(doc.GetDefaultText(), `"`)
	if fallback == "" && doc.TakesValue() {
		fallback = "none"
	}
	variable := "none"
	if vars := doc.GetEnvVars(); len(vars) > 0 {
		variable = "`" + vars[0] + "`"
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n",
		strings.Join(names, ", "), fallback, placeholder.ReplaceAllString(doc.GetUsage(), "$1"), variable)
}
