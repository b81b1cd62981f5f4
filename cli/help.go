package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// group is a heading in the help. The library's categories are sorted by the alphabet, but
// newcomers need the first steps first.
type group struct {
	title string
	names string // separated by spaces, in the order of the help; a * at the end matches anything
}

var commandGroups = []group{
	{"Develop and deploy an app", "init dev deploy app secret exec trigger"},
	{"See what happens", "status logs ui top ps inspect routes events alert"},
	{"Work with data", "sql kv blob volume object queue backup"},
	{"Set up and maintain hosts", "cluster agent join-token members node dns provider operator"},
	{"Control access", "login logout token capability"},
	{"Run a module without an app file", "run update rollback stop module"},
	{"Other", "*"},
}

var instanceFlagGroups = []group{
	{"Instances", "name count process stop-* project omit-dev env secret capability constraint objects attach instance-id"},
	{"HTTP", "http* start-timeout static* redirect header basic-auth rate-limit warm"},
	{"Files", "files scratch volume* writable-files database early-commits"},
	{"Schedules and jobs", "schedule queue on-message concurrency attempts"},
	{"Limits", "memory cpu* fuel run-timeout"},
	{"Restarts", "restart max-retries backoff on-partition"},
	{"General", "*"},
}

// flagGroups has the commands whose flags are too many for one list.
var flagGroups = map[string][]group{
	"wasmatrix run":    instanceFlagGroups,
	"wasmatrix update": instanceFlagGroups,
	"wasmatrix dev": append([]group{
		{"Development", "nodes data-dir no-open watch log-level keep-changed set env-file environment without route"},
	}, instanceFlagGroups...),
	"wasmatrix agent": {
		{"This node", "config check-config name data-dir label"},
		{"Cluster", "join* bootstrap-expect cluster-name voters min-voters insecure"},
		{"Addresses and ports", "bind advertise public* gossip-port rpc-port http-port nats-*"},
		{"HTTP and HTTPS for apps", "ingress-*"},
		{"Limits", "max-* bounds-checks"},
		{"Failure detection and shutdown", "gossip-profile timing-multiplier node-loss-grace drain-timeout"},
		{"Start from a snapshot or a backup", "bootstrap-* new-identity bucket-at backup-key s3-*"},
		{"Logs and events", "log-* keep-logs event-*"},
		{"Mirror in etcd", "etcd-*"},
		{"General", "*"},
	},
}

// printHelp prints the library's page of help, with its long lists in groups.
func printHelp(w io.Writer, page string, subject any) {
	var list, text string
	switch s := subject.(type) {
	case *cli.App:
		list, text = "visibleCommandCategoryTemplate", grouped(commandGroups, s.VisibleCommands(), func(c *cli.Command) string {
			return fmt.Sprintf("%-11s %s", c.Name, c.Usage)
		})
	case *cli.Command:
		if groups := flagGroups[s.HelpName]; groups != nil {
			list, text = "visibleFlagTemplate", grouped(groups, s.VisibleFlags(), flagHelp)
		}
	}
	page = strings.Replace(page, `{{template "`+list+`" .}}`, "{{groups}}", 1)
	cli.HelpPrinterCustom(w, page, subject, map[string]any{"groups": func() string { return text }})
}

// grouped lists each item under the first group that names it.
func grouped[T interface{ Names() []string }](groups []group, items []T, describe func(T) string) string {
	var sections []string
	rest := slices.Clone(items)
	for _, g := range groups {
		var lines strings.Builder
		for pattern := range strings.FieldsSeq(g.names) {
			prefix, wild := strings.CutSuffix(pattern, "*")
			rest = slices.DeleteFunc(rest, func(item T) bool {
				name := item.Names()[0]
				matches := name == pattern || wild && strings.HasPrefix(name, prefix)
				if matches {
					lines.WriteString("\n   " + strings.ReplaceAll(describe(item), "\n", "\n      "))
				}
				return matches
			})
		}
		if lines.Len() > 0 {
			sections = append(sections, "\n "+g.title+":"+lines.String())
		}
	}
	return strings.Join(sections, "\n")
}

// helpWidth is the width of descriptions in the help of a command.
const helpWidth = 74

var flagOnOneLine = cli.FlagStringer

// flagHelp returns the help for one flag, with the description below its name, so that it fits a
// narrow terminal. Lines break only at spaces, which keeps the names of flags whole.
func flagHelp(f cli.Flag) string {
	name, usage, _ := strings.Cut(flagOnOneLine(f), "\t")
	name, _, _ = strings.Cut(name, " [ ") // the library repeats the name of a repeatable flag
	lines := []string{name}
	for word := range strings.FieldsSeq(usage) {
		if last := len(lines) - 1; last > 0 && len(lines[last])+len(word) < helpWidth {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
