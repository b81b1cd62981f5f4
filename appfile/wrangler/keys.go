package wrangler

import (
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// Each key of wrangler's schema is read, harmless, without effect, or lacking. A test compares
// these lists with the schema.

// The keys that are read at the top of a configuration, or of an environment.
var (
	// inherited keys apply to all environments that don't have their own.
	inherited = strings.Fields(`name main compatibility_date compatibility_flags node_compat route routes workers_dev tsconfig
		jsx_factory jsx_fragment triggers rules build assets version_metadata alias site wasm_modules text_blobs data_blobs
		addresses pages_build_output_dir migrations exports keep_names access wasmatrix`)
	// own keys apply only where they stand.
	own = strings.Fields(`env define vars secrets d1_databases kv_namespaces r2_buckets queues services hyperdrive ratelimits
		images durable_objects`)
)

// harmless has the keys that don't change what an app does, by the reason for that.
var harmless = map[string]string{
	"they are about the account, or where Cloudflare runs the app": `account_id zone_id usage_model placement compliance_region
		first_party_worker`,
	"they are for editors, or for wrangler itself":    `$schema dev send_metrics dependencies_instrumentation`,
	"a deploy creates no previews":                    `preview_urls previews`,
	"nodes always keep logs, metrics and source maps": `observability upload_source_maps`,
	"the code stays the same": `minify no_bundle preserve_file_names base_dir type
		webpack_config`,
	"they only describe what is reported as lacking": `python_modules cloudchamber`,
	"build tools write them about their own procedure": `configPath userConfigPath topLevelName definedEnvironments
		targetEnvironment legacy_env`,
}

// withoutEffect says what happens instead, for the keys that a deploy names unless they are off.
var withoutEffect = map[string]string{
	"cache":                   "each request reaches the script",
	"find_additional_modules": "the bundle has only the files that imports name",
	"keep_vars":               "each deploy replaces all variables, and keeps the secrets",
	"limits":                  "cpu, fuel and run-timeout in the key wasmatrix set limits",
	"logpush":                 "`wasmatrix logs` has the output",
}

// variablesWithoutEffect are the environment variables of wrangler that change an app, and that a
// deploy only names.
var variablesWithoutEffect = map[string]string{
	"CLOUDFLARE_INCLUDE_PROCESS_ENV": "pass variables with --set or --env-file",
	"WRANGLER_BUILD_CONDITIONS":      "packages are resolved with workerd, worker and browser",
	"WRANGLER_BUILD_PLATFORM":        "packages are resolved as for a browser",
}

// The environment variables of wrangler that count.
const (
	EnvironmentVariable = "CLOUDFLARE_ENV"
	DotEnvVariable      = "CLOUDFLARE_LOAD_DEV_VARS_FROM_DOT_ENV"
	nameVariable        = "WRANGLER_CI_OVERRIDE_NAME"
)

// knownKeys are all keys but the lacking ones.
var knownKeys = slices.Concat(inherited, own, slices.Sorted(maps.Keys(withoutEffect)),
	strings.Fields(strings.Join(slices.Sorted(maps.Values(harmless)), " ")))

// noteWithoutEffect names the keys, flags and variables that would change the app at Cloudflare.
func (t *translator) noteWithoutEffect() {
	for _, e := range t.config.Items {
		if instead := withoutEffect[e.Key]; instead != "" && !isOff(e) {
			t.note(e.Place, "%s has no effect: %s", e.Key, instead)
		}
	}
	for _, e := range t.entries(t.config.Get("unsafe")) {
		if e.Key != "bindings" && !isEmpty(e) {
			t.note(e.Place, "unsafe.%.40s has no effect", e.Key)
		}
	}
	if len(t.Scripts) == 0 {
		return
	}
	t.noteFlags()
	for _, name := range slices.Sorted(maps.Keys(variablesWithoutEffect)) {
		if value := t.Getenv(name); value != "" && value != "false" {
			t.note(t.config.Place, "$%s has no effect: %s", name, variablesWithoutEffect[name])
		}
	}
}

func isOff(n *tree.Node) bool { return isEmpty(n) || isFalse(n) || isFalse(n.Get("enabled")) }

func isFalse(n *tree.Node) bool { return n != nil && strings.EqualFold(n.Text, "false") }
