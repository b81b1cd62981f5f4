package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
)

// age formats the time since t in at most two units.
func age(t *time.Time, now time.Time) string {
	if t == nil {
		return ""
	}
	return lasted(now.Sub(*t))
}

// lasted formats a duration in at most two units.
func lasted(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	default:
		return fmt.Sprintf("%dd%dh", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
	}
}

// moment formats a time in the local time zone.
func moment(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04:05.000 -0700")
}

// pairs formats a map as sorted K=V pairs.
func pairs(m map[string]string) string {
	all := make([]string, 0, len(m))
	for k, v := range m {
		all = append(all, k+"="+v)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// printInstances prints the result of run, ps and stop.
func printInstances(w io.Writer, json bool, instances []api.Instance) error {
	if json {
		return printJSON(w, instances)
	}
	return instanceTable(w, instances, time.Now())
}

func instanceTable(w io.Writer, instances []api.Instance, now time.Time) error {
	scheduled := slices.ContainsFunc(instances, func(i api.Instance) bool { return i.Schedule != "" })
	rows := make([][]string, 0, len(instances))
	ids := make([]string, 0, len(instances))
	for _, i := range instances {
		ids = append(ids, i.InstanceID)
	}
	ids = shortIDs(w, ids, shortestID)
	for n, i := range instances {
		cpu, memory := usesNow(i)
		rows = append(rows, []string{
			ids[n], i.Name, i.NodeName, i.Status, fmt.Sprint(i.Restarts), age(i.CreatedAt, now), cpu, memory, lastWord(i),
		})
		if scheduled {
			rows[n] = append(rows[n], i.ScheduledRuns.LastResult, nextRun(i, now))
		}
	}
	columns := []column{
		{heading: "ID"}, {heading: "NAME", least: 16}, {heading: "NODE", least: 12, spare: 2}, {heading: "STATUS", states: true},
		{heading: "RESTARTS", spare: 5}, {heading: "AGE", spare: 6}, {heading: "CPU", spare: 3}, {heading: "MEMORY", spare: 4},
		{heading: "EXIT/ERROR", least: 16, spare: 1},
	}
	if scheduled {
		columns = append(columns, column{heading: "LAST RUN"}, column{heading: "NEXT RUN"})
	}
	return table(w, columns, rows)
}

// idsFlag returns the flag of lists that print only ids, for other commands to use.
func idsFlag() cli.Flag {
	return &cli.BoolFlag{
		Name: "quiet", Aliases: []string{"q"}, Usage: "print only ids, one per line",
	}
}

// onlyIDs reports whether the user wants nothing but ids. JSON contains them anyway.
func (c *client) onlyIDs() bool { return c.Bool("quiet") && !c.IO.JSON }

// printIDs prints the ids of all items, one per line. On a terminal they have at least shortest
// characters.
func printIDs[T any](w io.Writer, items []T, id func(T) string, shortest int) error {
	ids := make([]string, 0, len(items))
	for _, item := range items {
		ids = append(ids, id(item))
	}
	for _, id := range shortIDs(w, ids, shortest) {
		if _, err := fmt.Fprintln(w, clean(id)); err != nil {
			return err
		}
	}
	return nil
}

// shortIDs shortens ids for a terminal, as far as they remain distinct. In a pipe they stay
// complete: a script may use them later, when more instances exist.
func shortIDs(w io.Writer, ids []string, shortest int) []string {
	if screenOf(w).width == 0 {
		return ids
	}
	width := prefixWidth(ids, shortest)
	short := make([]string, 0, len(ids))
	for _, id := range ids {
		short = append(short, id[:min(width, len(id))])
	}
	return short
}

// shortestID is the minimum length of a shortened id. It covers the timestamp of a UUIDv7.
const shortestID = len("01930000-0000")

// prefixWidth returns how many leading characters distinguish the ids, but at least shortest. Ids
// created together share their timestamp, so it may take more.
func prefixWidth(ids []string, shortest int) int {
	width := shortest
	ids = slices.Clone(ids)
	slices.Sort(ids)
	for n := 1; n < len(ids); n++ {
		a, b := ids[n-1], ids[n]
		if a == b {
			continue
		}
		same := 0
		for same < len(a) && a[same] == b[same] { // ids are sorted, so b is longer or differs
			same++
		}
		width = max(width, same+1)
	}
	if slices.ContainsFunc(ids, func(id string) bool { return len(id) > width && id[width-1] == '-' }) {
		width++ // don't end with a dash
	}
	return width
}

// lastWord describes how an instance last ended.
func lastWord(i api.Instance) string {
	switch {
	case i.ScheduledRuns.LastError != "":
		return i.ScheduledRuns.LastError
	case i.LastError != "":
		return i.LastError
	case i.ExitCode != nil:
		return fmt.Sprintf("exit code %d", *i.ExitCode)
	default:
		return ""
	}
}

func instanceFields(w io.Writer, i api.Instance) error {
	exitCode := ""
	if i.ExitCode != nil {
		exitCode = fmt.Sprint(*i.ExitCode)
	}
	return fields(w, slices.Concat([]field{
		{"id", i.InstanceID},
		{"name", i.Name},
		{"status", i.Status},
		{"node", i.NodeName + " (" + i.NodeID + ")"},
		{"module", i.ModuleHash},
		{"previous module", i.PreviousModuleHash},
		{"replaces", strings.Join(i.Replaces, ", ")},
		{"http", routeWords(i.HTTP)},
		{"guests", guestWords(i)},
		{"arguments", quoted(i.Args)},
		{"secrets", pairs(i.Secrets)},
		{"memory limit", formatSize(i.MemoryLimitBytes)},
		{"files", mounts(i.Files)},
		{"scratch limit", formatSize(i.ScratchLimitBytes)},
	}, slices.Concat(limitFields(i), usageFields(i)), []field{
		{"constraints", pairs(i.Constraints)},
		{"capabilities", grantWords(i.Capabilities)},
		{"on partition", i.OnPartition},
		{"could start at once on", strings.Join(i.ReadyNodes, ", ")},
		{"restart policy", policy(i.RestartPolicy)},
		{"restarts", fmt.Sprint(i.Restarts)},
		{"generation", fmt.Sprint(i.Generation)},
		{"durability", i.Durability},
		{"created", moment(i.CreatedAt)},
		{"started", moment(i.StartedAt)},
		{"finished", moment(i.FinishedAt)},
		{"next restart", moment(i.RestartAt)},
		{"schedule", i.Schedule},
		{"next run", nextRunAt(i)},
		{"last run", moment(i.ScheduledRuns.LastStartedAt)},
		{"last result", lastResult(i)},
		{"runs", runWords(i)},
		{"exit code", exitCode},
		{"last error", cmp.Or(i.ScheduledRuns.LastError, i.LastError)},
	}))
}

// routeWords lists the HTTP routes of an instance.
func routeWords(all []api.HTTPRoute) string {
	words := make([]string, 0, len(all))
	for _, r := range all {
		words = append(words, r.Host+r.Path)
	}
	return strings.Join(words, ", ")
}

// guestWords describes how an instance gets guests for HTTP requests.
func guestWords(i api.Instance) string {
	switch {
	case i.StaticFallback != "":
		return "none: it serves static files, and " + i.StaticFallback + " for unknown paths"
	case i.Static:
		return "none: it serves static files"
	case i.HTTPReuse:
		return "used for many requests"
	case i.NotRestored != "":
		return "new for each request: " + i.NotRestored
	case len(i.HTTP) > 0 && i.Status == "running":
		return "restored after each request"
	}
	return ""
}

// usesNow returns the current CPU and memory use of a guest, or empty strings if it isn't running
// or nothing is known.
func usesNow(i api.Instance) (cpu, memory string) {
	if i.Status != "running" || i.Usage == (api.Usage{}) {
		return "", ""
	}
	return fmt.Sprintf("%.2f", i.Usage.CPUUsedCores), formatSize(i.Usage.MemoryBytes)
}

// usageFields describes what an instance has used so far.
func usageFields(i api.Instance) []field {
	u := i.Usage
	if u == (api.Usage{}) {
		return nil
	}
	cpu, memory := fmt.Sprintf("%.3fs", u.CPUSeconds), formatSize(u.MemoryPeakBytes)+" peak"
	if i.Status == "running" {
		cpu += fmt.Sprintf(", now %.2f cores", u.CPUUsedCores)
		memory = formatSize(u.MemoryBytes) + ", " + memory
	}
	all := []field{{"memory used", memory}, {"cpu time", cpu}}
	if u.Fuel > 0 { // 0 means that it isn't metered
		all = append(all, field{"fuel used", strconv.FormatUint(u.Fuel, 10)})
	}
	return all
}

func policy(p api.RestartPolicy) string {
	words := strings.ReplaceAll(p.PolicyType, "_", "-")
	if p.PolicyType == "never" || p.PolicyType == "on_schedule" {
		return words
	}
	words += fmt.Sprintf(", first after %s", time.Duration(p.BackoffSeconds*float64(time.Second)))
	if p.MaxRetries > 0 {
		words += fmt.Sprintf(", at most %d in a row", p.MaxRetries)
	}
	return words
}

func quoted(args []string) string {
	words := make([]string, 0, len(args))
	for _, arg := range args {
		words = append(words, fmt.Sprintf("%q", arg))
	}
	return strings.Join(words, " ")
}
