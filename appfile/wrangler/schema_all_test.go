//go:build all

package wrangler

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

const version = "4.173.1"

// harmlessVariables matches the environment variables that don't change an app, by the reason.
var harmlessVariables = map[string]string{
	"they sign in, or choose Cloudflare's API": `ACCOUNT|_API_|EMAIL|CLIENT_|AUTH|(REVOKE|TOKEN)_URL|COMPLIANCE|LOCATION|MATCH_TAG`,
	"they are about wrangler's own output":     `_LOG|OUTPUT_FILE|_SEND_|DO_NOT_TRACK|BANNER|PROMPTS|TRACE_ID|CACHE_DIR|STATE_CHECK`,
	"they are for wrangler's local server":     `^X_|HTTPS_|REGISTRY_PATH|CF_FETCH|CLOUDFLARED|CONFIG_WATCHING`,
	"they are for previews and containers":     `CI_BRANCH|PREVIEW_ALIAS|DOCKER|NETWORK_MODE`,
	"they choose programs that wrangler calls": `C3_COMMAND|OPEN_NEXT_DEPLOY`,
}

//test:large
func TestLargeEachKeyAndVariableOfWranglerIsAccountedFor(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it downloads wrangler; set WASMATRIX_TEST_LARGE=1")
	}
	t.Chdir(t.TempDir())
	run := func(name string, args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	archive := string(bytes.TrimSpace(run("npm", "pack", "--silent", "wrangler@"+version)))
	var schema struct {
		Definitions map[string]struct{ Properties map[string]json.RawMessage }
	}
	err := json.Unmarshal(run("tar", "xzOf", archive, "package/config-schema.json"), &schema)
	keys := schema.Definitions["RawConfig"].Properties
	variables := regexp.MustCompile(`variableName: "(\w+)"`).
		FindAllSubmatch(run("tar", "xzOf", archive, "package/wrangler-dist/cli.js"), -1)
	if err != nil || len(keys) < 50 || len(variables) < 20 {
		t.Fatalf("found %d keys and %d variables: %v", len(keys), len(variables), err)
	}
	for key, about := range keys { // all unknown bindings are reported as lacking
		if !slices.Contains(knownKeys, key) && lacking[key] == "" && !bytes.Contains(about, []byte(`"binding"`)) {
			t.Errorf("the key %s is in no list", key)
		}
	}
	for _, m := range variables {
		name := string(m[1])
		matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(name) }
		if !slices.Contains([]string{EnvironmentVariable, DotEnvVariable, nameVariable}, name) && variablesWithoutEffect[name] == "" &&
			!slices.ContainsFunc(slices.Collect(maps.Values(harmlessVariables)), matches) {
			t.Errorf("the variable %s is in no list", name)
		}
	}
}
