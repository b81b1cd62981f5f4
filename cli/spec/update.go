package spec

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
)

// FieldsOf has the settings that the flags of update change, as paths of a spec.
var FieldsOf = map[string]string{
	"restart":      "restart_policy.policy_type",
	"max-retries":  "restart_policy.max_retries",
	"backoff":      "restart_policy.backoff",
	"on-partition": "on_partition",
	"env":          "env",
	"secret":       "secrets",
	"memory":       "memory_limit_bytes",
	"constraint":   "constraints",
	"capability":   "grants",
	"files":        "files",
	"scratch":      "scratch_limit_bytes",
	"cpu":          "cpu_millicores",
	"cpu-hard":     "cpu_hard",
	"fuel":         "fuel",
	"http":         "http",
	"objects":      "objects",
	"volume":       "volume",
	"volume-size":  "volume_bytes",
	"database":     "database_file",
	"http-reuse":   "http_reuse",
	"http-check":   "http_check",
	"warm":         "warm",
	"run-timeout":  "run_timeout",
	"schedule":     "schedule",
	"queue":        "queue",
	"on-message":   "on_message",
	"concurrency":  "concurrency",
	"attempts":     "attempts",

	"header":     "headers",
	"redirect":   "redirect",
	"basic-auth": "basic_auth",
	"rate-limit": "rate_limit",

	"early-commits":   "early_commits",
	"writable-files":  "writable_files",
	"stop-signal":     "stop_signal",
	"stop-timeout":    "stop_timeout",
	"start-timeout":   "start_timeout",
	"http-max-body":   "http_max_body_bytes",
	"static":          "static",
	"static-fallback": "static_fallback",
}

// ChangingFlags returns the flags of an update that change settings.
func ChangingFlags(c *cli.Context) (names []string) {
	for flag := range FieldsOf {
		if c.IsSet(flag) {
			names = append(names, flag)
		}
	}
	slices.Sort(names)
	return names
}

// IgnoreVariablesOfRun makes an update that names settings ignore variables such as
// WASMATRIX_MEMORY, which are set for `run`. It must be called before the flags are parsed.
func IgnoreVariablesOfRun(app *cli.App) {
	settings := slices.DeleteFunc(slices.Clone(app.Command("update").Flags), func(f cli.Flag) bool {
		return FieldsOf[f.Names()[0]] == "" && f.Names()[0] != "count"
	})
	if flags.IsTyped(app, "help") ||
		!slices.ContainsFunc(settings, func(f cli.Flag) bool { return flags.IsTyped(app, f.Names()[0]) }) {
		return
	}
	for _, f := range settings {
		flags.IgnoreVariable(f)
	}
}
