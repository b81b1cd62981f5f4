package wrangler

import (
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// change is a change of behavior at Cloudflare. It applies from a compatibility date on, unless one
// of its two flags decides.
type change struct{ date, on, off string }

// These changes apply as they do at Cloudflare. The manual says why the other dates don't matter.
var (
	jsonMessages = change{"2024-03-18", "queues_json_messages", "no_queues_json_messages"}
	navigation   = change{"2025-04-01", "assets_navigation_prefers_asset_serving", "assets_navigation_has_no_effect"}
	nodeTimers   = change{"2026-02-10", "enable_nodejs_global_timers", "no_nodejs_global_timers"}
	wipesAlarm   = change{"2026-02-24", "delete_all_deletes_alarm", "delete_all_preserves_alarm"}
	blobMessages = change{"2026-03-17", "websocket_standard_binary_type", "no_websocket_standard_binary_type"}
	nodeCompat   = change{"2026-08-04", "nodejs_compat", "no_nodejs_compat"}
)

// standardSince is the date from which URL follows the standard, as FormData and fetch did before.
const standardSince = "2022-10-31"

// usualFlags ask for what scripts always get.
var usualFlags = strings.Fields(`nodejs_compat_v2 no_nodejs_compat_v2 nodejs_als nodejs_compat_populate_process_env
	global_fetch_strictly_public url_standard streams_enable_constructors transformstream_enable_standard_constructor
	formdata_parser_supports_files enable_ctx_exports js_rpc web_socket_auto_reply_to_close`)

// applies reports whether the configuration has a change.
func (t *translator) applies(c change) bool {
	return slices.Contains(t.flags, c.on) || t.date() >= c.date && !slices.Contains(t.flags, c.off)
}

// date returns the compatibility date, or "". Dates are compared as text, so it corrects other
// separators and missing zeros.
func (t *translator) date() string {
	n := t.config.Get("compatibility_date")
	if n == nil {
		return ""
	}
	if date, err := time.Parse("2006-1-2", strings.NewReplacer("/", "-", ".", "-", " ", "").Replace(n.Text)); err == nil {
		return date.Format(time.DateOnly)
	}
	return n.Text
}

// readFlags passes the changes on to the script. It needs the bindings.
func (t *translator) readFlags() {
	s, old := &t.settings, t.config.Get("node_compat")
	s.Node = t.applies(nodeCompat) || slices.Contains(t.flags, "nodejs_compat_v2") || old != nil && old.Text == "true"
	s.NodeTimers = s.Node && t.applies(nodeTimers)
	s.BlobMessages = t.applies(blobMessages)
	s.WipesAlarm = t.HasObjects && t.applies(wipesAlarm)
	s.ClonedJobs = (t.date() != "" || slices.Contains(t.flags, jsonMessages.off)) && !t.applies(jsonMessages) &&
		slices.ContainsFunc(s.Bindings, func(b script.Binding) bool { return b.Kind == script.Queue })
}

// noteFlags names the flags that have no effect, and a date that is too early.
func (t *translator) noteFlags() {
	known := slices.Clone(usualFlags)
	for _, c := range []change{jsonMessages, navigation, nodeTimers, blobMessages, wipesAlarm, nodeCompat} {
		known = append(known, c.on, c.off)
	}
	for _, flag := range t.list(t.config.Get("compatibility_flags")) {
		if !slices.Contains(known, flag.Text) {
			t.note(flag.Place, "the flag %.60s has no effect: all scripts get the same APIs", flag.Text)
		}
	}
	date, given := t.date(), t.config.Get("compatibility_date")
	switch _, err := time.Parse(time.DateOnly, date); {
	case date == "":
	case err != nil:
		t.Reject(given.Place, "compatibility_date %.40q is not a date; write it as YYYY-MM-DD", date)
	case date < standardSince:
		t.note(given.Place, "URL and other APIs follow today's standards, and not Cloudflare's behavior of %s", date)
	case date != given.Text:
		t.note(given.Place, "compatibility_date %.40q is read as %s", given.Text, date)
	}
}
