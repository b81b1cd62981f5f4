package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// Instances prints the result of run, ps and stop.
func Instances(w io.Writer, json bool, instances []api.Instance) error {
	if json {
		return output.JSON(w, instances)
	}
	return InstanceTable(w, instances, time.Now())
}

// InstanceTable prints instances, one per row. Ages count up to now.
func InstanceTable(w io.Writer, instances []api.Instance, now time.Time) error {
	scheduled := slices.ContainsFunc(instances, func(i api.Instance) bool { return i.Schedule != "" })
	rows := make([][]string, 0, len(instances))
	ids := make([]string, 0, len(instances))
	for _, i := range instances {
		ids = append(ids, i.InstanceID)
	}
	ids = output.ShortIDs(w, ids, output.ShortestID)
	for n, i := range instances {
		cpu, memory := usesNow(i)
		rows = append(rows, []string{
			ids[n], i.Name, i.NodeName, i.Status, fmt.Sprint(i.Restarts), output.Age(i.CreatedAt, now), cpu, memory, LastWord(i),
		})
		if scheduled {
			rows[n] = append(rows[n], i.ScheduledRuns.LastResult, nextRun(i, now))
		}
	}
	columns := []output.Column{
		{Heading: "ID"}, {Heading: "NAME", Least: 16}, {Heading: "NODE", Least: 12, Spare: 2}, {Heading: "STATUS", States: true},
		{Heading: "RESTARTS", Spare: 5}, {Heading: "AGE", Spare: 6}, {Heading: "CPU", Spare: 3}, {Heading: "MEMORY", Spare: 4},
		{Heading: "EXIT/ERROR", Least: 16, Spare: 1},
	}
	if scheduled {
		columns = append(columns, output.Column{Heading: "LAST RUN"}, output.Column{Heading: "NEXT RUN"})
	}
	return output.Table(w, columns, rows)
}

// usesNow returns the current CPU and memory use of a guest, or empty strings if it isn't running
// or nothing is known.
func usesNow(i api.Instance) (cpu, memory string) {
	if i.Status != "running" || i.Usage == (api.Usage{}) {
		return "", ""
	}
	return fmt.Sprintf("%.2f", i.Usage.CPUUsedCores), output.Size(i.Usage.MemoryBytes)
}

// LastWord describes how an instance last ended.
func LastWord(i api.Instance) string {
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

// InstanceFields prints everything about one instance.
func InstanceFields(w io.Writer, i api.Instance) error {
	exitCode := ""
	if i.ExitCode != nil {
		exitCode = fmt.Sprint(*i.ExitCode)
	}
	return output.Fields(w, slices.Concat([]output.Field{
		{Name: "id", Value: i.InstanceID},
		{Name: "name", Value: i.Name},
		{Name: "status", Value: i.Status},
		{Name: "node", Value: i.NodeName + " (" + i.NodeID + ")"},
		{Name: "module", Value: i.ModuleHash},
		{Name: "image", Value: i.Image},
		{Name: "previous module", Value: i.PreviousModuleHash},
		{Name: "replaces", Value: strings.Join(i.Replaces, ", ")},
		{Name: "http", Value: RouteWords(i.HTTP)},
		{Name: "headers", Value: output.Pairs(i.Headers)},
		{Name: "basic auth", Value: i.BasicAuth},
		{Name: "rate limit", Value: i.RateLimit},
		{Name: "guests", Value: guestWords(i)},
		{Name: "warm", Value: warmWords(i)},
		{Name: "arguments", Value: output.Quoted(i.Args)},
		{Name: "secrets", Value: output.Pairs(i.Secrets)},
		{Name: "memory limit", Value: output.Size(i.MemoryLimitBytes)},
		{Name: "files", Value: Mounts(i.Files)},
		{Name: "scratch limit", Value: output.Size(i.ScratchLimitBytes)},
	}, slices.Concat(limitFields(i), UsageFields(i)), []output.Field{
		{Name: "constraints", Value: output.Pairs(i.Constraints)},
		{Name: "capabilities", Value: GrantWords(i.Capabilities)},
		{Name: "on partition", Value: i.OnPartition},
		{Name: "could start at once on", Value: strings.Join(i.ReadyNodes, ", ")},
		{Name: "restart policy", Value: Policy(i.RestartPolicy)},
		{Name: "restarts", Value: fmt.Sprint(i.Restarts)},
		{Name: "generation", Value: fmt.Sprint(i.Generation)},
		{Name: "durability", Value: i.Durability},
		{Name: "created", Value: output.Moment(i.CreatedAt)},
		{Name: "started", Value: output.Moment(i.StartedAt)},
		{Name: "finished", Value: output.Moment(i.FinishedAt)},
		{Name: "next restart", Value: output.Moment(i.RestartAt)},
		{Name: "runs for", Value: workWords(i)},
		{Name: "schedule", Value: i.Schedule},
		{Name: "next run", Value: nextRunAt(i)},
		{Name: "last run", Value: output.Moment(i.ScheduledRuns.LastStartedAt)},
		{Name: "last result", Value: lastResult(i)},
		{Name: "runs", Value: runWords(i)},
		{Name: "exit code", Value: exitCode},
		{Name: "last error", Value: cmp.Or(i.ScheduledRuns.LastError, i.LastError)},
	}))
}

// RouteWords lists the HTTP routes of an instance.
func RouteWords(all []api.HTTPRoute) string {
	words := make([]string, 0, len(all))
	for _, r := range all {
		words = append(words, r.Host+r.Path)
	}
	return strings.Join(words, ", ")
}

// warmWords describes the paths that warm an instance's guests, or why they don't.
func warmWords(i api.Instance) string {
	if i.NotWarm != "" {
		return "no: " + i.NotWarm
	}
	return strings.Join(i.Warm, ", ")
}

// guestWords describes how an instance gets guests for HTTP requests.
func guestWords(i api.Instance) string {
	switch {
	case i.Redirect != "":
		return "none: it redirects to " + i.Redirect
	case i.StaticFallback != "":
		return "none: it serves static files, and " + i.StaticFallback + " for unknown paths"
	case i.Static:
		return "none: it serves static files"
	case i.Volume != "":
		return "one process, with a volume of up to " + output.Size(i.VolumeBytes) + " at " + i.Volume
	case i.Process:
		return "one process"
	case i.HTTPReuse:
		return "used for many requests"
	case i.NotRestored != "":
		return "new for each request: " + i.NotRestored
	case len(i.HTTP) > 0 && i.Status == "running":
		return "restored after each request"
	}
	return ""
}

// Mounts describes the files of an instance.
func Mounts(all []api.Files) string {
	words := make([]string, 0, len(all))
	for _, f := range all {
		words = append(words, f.Path+" ("+f.FilesHash[:min(len(f.FilesHash), output.ShortestHash)]+")")
	}
	return strings.Join(words, ", ")
}

// limitFields returns the limits that an instance has on computing.
func limitFields(i api.Instance) []output.Field {
	fuel, timeout := "", ""
	if i.Fuel > 0 {
		fuel = strconv.FormatUint(i.Fuel, 10)
	}
	if i.RunTimeoutSeconds > 0 {
		timeout = time.Duration(i.RunTimeoutSeconds * float64(time.Second)).String()
	}
	return []output.Field{
		{Name: "cpu", Value: CPUWords(i)}, {Name: "fuel limit", Value: fuel}, {Name: "run timeout", Value: timeout},
	}
}

// CPUWords describes the CPU reservation of an instance. It returns an empty string if there is
// none.
func CPUWords(i api.Instance) string {
	switch {
	case i.CPUMillicores == 0:
		return ""
	case i.CPUHard:
		return fmt.Sprintf("%d millicores, hard limit", i.CPUMillicores)
	}
	return fmt.Sprintf("%d millicores", i.CPUMillicores)
}

// UsageFields describes what an instance has used so far.
func UsageFields(i api.Instance) []output.Field {
	u := i.Usage
	if u == (api.Usage{}) {
		return nil
	}
	cpu, memory := fmt.Sprintf("%.3fs", u.CPUSeconds), output.Size(u.MemoryPeakBytes)+" peak"
	if i.Status == "running" {
		cpu += fmt.Sprintf(", now %.2f cores", u.CPUUsedCores)
		memory = output.Size(u.MemoryBytes) + ", " + memory
	}
	all := []output.Field{{Name: "memory used", Value: memory}, {Name: "cpu time", Value: cpu}}
	if u.Fuel > 0 {
		all = append(all, output.Field{Name: "fuel used", Value: strconv.FormatUint(u.Fuel, 10)})
	}
	return all
}

// GrantWords formats grants in the form in which the user gives them.
func GrantWords(grants []api.Capability) string {
	words := make([]string, 0, len(grants))
	for _, g := range grants {
		words = append(words, fmt.Sprintf("%s=%s", g.CapabilityID, strings.Join(g.Permissions, ",")))
	}
	return strings.Join(words, " ")
}

// Policy describes a restart policy.
func Policy(p api.RestartPolicy) string {
	words := strings.ReplaceAll(p.PolicyType, "_", "-")
	if p.PolicyType == "never" || p.PolicyType == "on_schedule" || p.PolicyType == "on_demand" {
		return words
	}
	words += fmt.Sprintf(", first after %s", time.Duration(p.BackoffSeconds*float64(time.Second)))
	if p.MaxRetries > 0 {
		words += fmt.Sprintf(", at most %d in a row", p.MaxRetries)
	}
	return words
}

// workWords describes the jobs or messages that start the guests of an instance.
func workWords(i api.Instance) string {
	words := api.Work(i.Queue, i.OnMessage)
	if words != "" {
		words += fmt.Sprintf(", %d at once", i.Concurrency)
	}
	if i.Queue != "" {
		backoff := time.Duration(i.RestartPolicy.BackoffSeconds * float64(time.Second))
		words += fmt.Sprintf(", %s, backoff from %s", output.Count(int(i.Attempts), "attempt"), backoff)
	}
	return words
}

// nextRun returns how long it is until the next scheduled run.
func nextRun(i api.Instance, now time.Time) string {
	if i.ScheduledRuns.NextAt == nil || i.Status == "stopped" {
		return ""
	}
	return "in " + output.Lasted(i.ScheduledRuns.NextAt.Sub(now))
}

// nextRunAt returns when the next scheduled run is due.
func nextRunAt(i api.Instance) string {
	if i.Status == "stopped" {
		return ""
	}
	return output.Moment(i.ScheduledRuns.NextAt)
}

// lastResult returns what became of the last scheduled run.
func lastResult(i api.Instance) string {
	r := i.ScheduledRuns
	if r.LastStartedAt == nil || r.LastFinishedAt == nil {
		return r.LastResult
	}
	return fmt.Sprintf("%s after %s", r.LastResult, r.LastFinishedAt.Sub(*r.LastStartedAt).Round(time.Millisecond))
}

// runWords counts the scheduled runs.
func runWords(i api.Instance) string {
	r := i.ScheduledRuns
	if i.Schedule == "" {
		return ""
	}
	return fmt.Sprintf("%d succeeded, %d failed, %d skipped", r.Succeeded, r.Failed, r.Skipped)
}
