package compose

import (
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"
)

// A key that neither list has is named to the user, also one that Compose gains later.
var (
	usedKeys = strings.Fields(`build command configs entrypoint env_file environment expose extends healthcheck image ports
		profiles stop_grace_period stop_signal volumes working_dir build.args build.context build.dockerfile build.target`)
	// harmlessKeys are about what a guest lacks, such as users, or what the node does in its own
	// way, such as restarts and logs. A note names the services of depends_on and links.
	harmlessKeys = strings.Fields(`annotations attach cap_drop container_name depends_on develop group_add init label_file labels
		links logging networks platform pull_policy pull_refresh_after restart security_opt stdin_open tty user userns_mode
		build.cache_from build.cache_to build.labels build.network build.no_cache build.platforms build.pull build.tags`)
)

// unusedKeys returns the settings of a service that matter in Compose, and that nothing here reads.
func unusedKeys(p *project, c types.ServiceConfig) ([]string, error) {
	text, err := yaml.Marshal(c)
	if err != nil {
		return nil, err
	}
	var settings map[string]any
	if err := yaml.Unmarshal(text, &settings); err != nil {
		return nil, err
	}
	keys := slices.Collect(maps.Keys(settings))
	build, _ := settings["build"].(map[string]any)
	for key := range build {
		keys = append(keys, "build."+key)
	}
	for name := range p.Jobs {
		keys = append(keys, "jobs."+name)
	}
	slices.Sort(keys)
	return slices.DeleteFunc(keys, func(key string) bool {
		isExtension := strings.HasPrefix(strings.TrimPrefix(key, "build."), "x-")
		return isExtension || slices.Contains(usedKeys, key) || slices.Contains(harmlessKeys, key)
	}), nil
}
