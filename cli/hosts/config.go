package hosts

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	configFile = "/etc/wasmatrix/wasmatrix.yaml"
	// signature begins the configuration files that `cluster up` has written.
	signature = "# Written by `wasmatrix cluster up`."
	heading   = signature + " You may edit it: see docs/reference/configuration.md.\n"
)

// config is the configuration file of a node.
type config struct {
	text   string
	values settings
}

// settings has the values of the agent's flags.
type settings = map[string]any

func parseConfig(text string) (config, error) {
	c := config{text: text}
	if err := yaml.Unmarshal([]byte(text), &c.values); err != nil {
		return c, fmt.Errorf("read %s: %w", configFile, err)
	}
	return c, nil
}

func (c config) ours() bool { return strings.HasPrefix(c.text, signature) }

// founds reports whether `cluster up` has chosen the node to create a cluster.
func (c config) founds() bool { return c.ours() && c.values["join"] == nil }

// get returns a setting as text, or "".
func (c config) get(key string) string {
	if c.values[key] == nil {
		return ""
	}
	return fmt.Sprint(c.values[key])
}

// seeds returns the addresses in `join`, as `cluster up` writes them.
func (c config) seeds() (all []netip.Addr) {
	list, _ := c.values["join"].([]any)
	for _, item := range list {
		all = append(all, ipOf(fmt.Sprint(item)))
	}
	return all
}

// ipOf returns the IP of IP:PORT, or the zero address.
func ipOf(addr string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(addr)
	return parsed.Addr()
}

// with returns the file with those settings added that it lacks. It keeps the user's comments.
func (c config) with(more settings) (config, error) {
	lacking := settings{}
	for key, value := range more {
		if _, has := c.values[key]; !has {
			lacking[key] = value
		}
	}
	if len(lacking) == 0 {
		return c, nil
	}
	text, err := yaml.Marshal(lacking)
	if err != nil {
		return c, err
	}
	return parseConfig(strings.TrimSuffix(c.text, "\n") + "\n" + string(text))
}

// without returns the file without the lines of some settings, which must have single values.
func (c config) without(keys ...string) (config, error) {
	return parseConfig(regexp.MustCompile(`(?m)^(`+strings.Join(keys, "|")+`):.*\n?`).ReplaceAllString(c.text, ""))
}

// checkConfig lets a binary check the configuration of a running node, with the variables of its
// unit. Somebody may have edited the file since the node has started.
func (f *Fleet) checkConfig(ctx context.Context, h *host, path string) error {
	if h.customUnit() {
		f.say(h, "its configuration isn't checked, since its unit has a custom command or environment")
		return nil
	}
	_, err := h.shell.Output(ctx, h.open(path)+`program=$1 file=$2 data=$3
		variables=$(systemctl show --property Environment --value wasmatrix.service); eval "set -- $variables"
		set -- env -i WASMATRIX_DATA_DIR="$data" "$@" "$program" agent --check-config --config "$file"
		problems=$("$@" 2>/dev/null) || { echo "${problems:-$("$@" 2>&1 | head -n 1)}" >&2; exit 1; }`,
		path, configFile, h.dataDir)
	if err != nil {
		return fmt.Errorf("its node would not start again: %w", err)
	}
	return nil
}

// configure replaces the host's configuration, and then runs a command. It fails if the file has
// changed since the survey, as when two people set up the same hosts.
func (h *host) configure(ctx context.Context, c config, then string) error {
	_, err := h.shell.Output(ctx, `
		if [ "$(cat "$1" 2>/dev/null)" != "$(printf %s "$2")" ]; then echo "somebody else has just changed $1" >&2; exit 1; fi
		mkdir -p "${1%/*}"
		if [ -f "$1" ]; then cp -p "$1" "$1.new"; fi
		printf %s "$3" >"$1.new"; sync "$1.new"; mv "$1.new" "$1"; sync "${1%/*}"
		`+then, configFile, h.config.text, c.text)
	if err == nil {
		h.config = c
	}
	return err
}
