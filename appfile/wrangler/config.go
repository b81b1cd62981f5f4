package wrangler

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// Names are the usual names of the configuration, in the order in which wrangler looks for them.
var Names = []string{"wrangler.json", "wrangler.jsonc", "wrangler.toml"}

// Redirect is the file in which a build tool names the configuration that it has written.
const Redirect = ".wrangler/deploy/config.json"

// parse reads the syntax of a configuration.
func parse(name string, text []byte) (*tree.Node, error) {
	start := appfile.Place{File: name, Line: 1, Column: 1}
	if len(text) > appfile.MaxBytes {
		return nil, appfile.Problems{{Place: start, Message: "the file is larger than 1MiB; is it wrangler's configuration?"}}
	}
	read := tree.JSON
	if strings.EqualFold(filepath.Ext(name), ".toml") {
		read = tree.TOML
	}
	root, err := read(name, text)
	if err == nil && !root.Is(tree.Table) {
		return nil, appfile.Problems{{Place: start, Message: `the file must have keys and values in { }, such as "name": "my-app"`}}
	}
	return root, err
}

// Is reports whether a file is meant for wrangler, and not for Spin or wasmatrix itself. text may
// be nil if the file can't be read.
func Is(name string, text []byte) bool {
	extension := strings.ToLower(filepath.Ext(name))
	if !slices.Contains([]string{".json", ".jsonc", ".toml"}, extension) {
		return false
	}
	root, _ := parse(name, text) // its reader reports mistakes
	switch {
	case cmp.Or(root.Get("app"), root.Get("spin_manifest_version"), root.Get("spin_version")) != nil:
		return false
	case extension == ".jsonc", strings.Contains(strings.ToLower(filepath.Base(name)), "wrangler"):
		return true
	}
	return cmp.Or(root.Get("main"), root.Get("assets"), root.Get("compatibility_date")) != nil
}

// FollowRedirect returns the path of the configuration that a [Redirect] names. The error is of the
// type [appfile.Problems].
func FollowRedirect(name string, text []byte) (string, error) {
	root, err := parse(name, text)
	if err != nil {
		return "", err
	}
	to := root.Get("configPath")
	if !to.Is(tree.String) {
		return "", appfile.Problems{{Place: root.Place, Message: "configPath is missing; build the app again, or delete this file"}}
	}
	if path := filepath.FromSlash(strings.ReplaceAll(to.Text, `\`, "/")); !filepath.IsAbs(path) {
		return filepath.Join(filepath.Dir(name), path), nil
	}
	return to.Text, nil
}

// environment returns the keys that apply to the chosen environment.
func (t *translator) environment(root *tree.Node) *tree.Node {
	name, all := t.Environment, t.entries(root.Get("env"))
	t.checkKeys(root)
	if built := root.Get("definedEnvironments"); built != nil || root.Get("targetEnvironment") != nil {
		if target := t.text(root.Get("targetEnvironment")); name != "" && name != target {
			t.Reject(root.Place, "a build has written this file for another environment; build the app with CLOUDFLARE_ENV=%.40s", name)
		}
		return root
	}
	var names []string
	for _, e := range all {
		names = append(names, e.Key)
	}
	chosen := root.Get("env").Get(name)
	switch {
	case name == "":
		if len(names) > 0 {
			t.note(root.Get("env").Place, "the top level of the file is used; --environment chooses one of %.200s",
				strings.Join(names, ", "))
		}
		return root
	case chosen == nil:
		t.Reject(root.Place, `there is no environment %.40q, which %s chooses; the file has %.200s, and --environment "" chooses `+
			"its top level", name, cmp.Or(t.EnvironmentBy, "--environment"), cmp.Or(strings.Join(names, ", "), "none"))
		return root
	}
	if t.checkKeys(chosen); t.EnvironmentBy != "" {
		t.note(chosen.Place, "%s chooses the environment %.40s", t.EnvironmentBy, name)
	}
	merged := &tree.Node{Kind: tree.Table, Place: chosen.Place}
	for _, e := range root.Items {
		switch replaced := chosen.Get(e.Key) != nil || isRoutes(e.Key) && cmp.Or(chosen.Get("route"), chosen.Get("routes")) != nil; {
		case replaced, e.Key == "env":
		case e.Key == "name":
			merged.Set(&tree.Node{Kind: e.Kind, Key: e.Key, Text: e.Text + "-" + name, Place: e.Place})
		case e.Key == "wasmatrix" && e.Get("data") != nil: // it would give a stage the data of production
			settings := &tree.Node{Kind: e.Kind, Key: e.Key, Place: e.Place}
			for _, setting := range e.Items {
				if setting.Key != "data" {
					settings.Set(setting)
				}
			}
			merged.Set(settings)
		case slices.Contains(inherited, e.Key), withoutEffect[e.Key] != "":
			merged.Set(e)
		case slices.Contains(own, e.Key) && len(e.Items) > 0:
			t.note(e.Place, "environments don't inherit %s; if %.40s needs them, repeat them there", e.Key, name)
		}
	}
	for _, e := range t.entries(chosen) {
		merged.Set(e)
	}
	return merged
}

func isRoutes(key string) bool { return key == "route" || key == "routes" }

// checkKeys notes the unknown keys of a configuration or an environment. Those with bindings are
// reported later.
func (t *translator) checkKeys(n *tree.Node) {
	for _, e := range t.entries(n) {
		if _, isLacking := lacking[e.Key]; !isLacking && !slices.Contains(knownKeys, e.Key) && !isEmpty(e) && len(bindingsIn(e)) == 0 {
			t.unknown(e, knownKeys)
		}
	}
}

// table notes all keys of a table but the known ones.
func (t *translator) table(n *tree.Node, known ...string) {
	for _, e := range t.entries(n) {
		if !slices.Contains(known, e.Key) {
			t.unknown(e, known)
		}
	}
}

func (t *translator) unknown(e *tree.Node, known []string) {
	if len(t.Notes) < appfile.MaxProblems {
		t.note(e.Place, "unknown key %.40q is ignored%s", e.Key, t.suggest(e.Key, known))
	}
}

// suggest returns the end of a message about an unknown key, or "".
func (t *translator) suggest(key string, known []string) string {
	if best := t.Similar(fmt.Sprintf("%.40s", key), known); best != "" {
		return fmt.Sprintf("; did you mean %q?", best)
	}
	return ""
}

// is reports whether a value exists and is of a kind. It rejects a value of another kind.
func (t *translator) is(n *tree.Node, kind tree.Kind) bool {
	if n != nil && n.Kind != kind && n.Kind != tree.Null {
		t.Reject(n.Place, "%.40s: must be %s, not %s", n.Key, kind, n.Kind)
	}
	return n.Is(kind)
}

func (t *translator) entries(n *tree.Node) []*tree.Node {
	if !t.is(n, tree.Table) {
		return nil
	}
	return n.Items
}

func (t *translator) list(n *tree.Node) []*tree.Node {
	if !t.is(n, tree.List) {
		return nil
	}
	return n.Items
}

func (t *translator) text(n *tree.Node) string {
	if !t.is(n, tree.String) {
		return ""
	}
	return n.Text
}

func (t *translator) texts(n *tree.Node) (all []string) {
	for _, item := range t.list(n) {
		all = append(all, t.text(item))
	}
	return all
}

func (t *translator) pairs(n *tree.Node) map[string]string {
	all := map[string]string{}
	for _, e := range t.entries(n) {
		all[e.Key] = t.text(e)
	}
	return all
}

// need returns the text of a key that a table must have.
func (t *translator) need(n *tree.Node, key string) string {
	value := n.Get(key)
	if t.is(n, tree.Table) && (value == nil || value.Is(tree.Null) || value.Is(tree.String) && value.Text == "") {
		t.Reject(n.Place, "%s is missing in %.40s", key, cmp.Or(n.Key, "the file"))
	}
	return t.text(value)
}

// number returns a whole number, which may be in quotes, and reports whether there is one.
func (t *translator) number(n *tree.Node, least, most int) (int, bool) {
	if n == nil || n.Is(tree.Null) {
		return 0, false
	}
	value, err := strconv.Atoi(strings.ReplaceAll(n.Text, "_", ""))
	if err != nil || value < least || value > most {
		t.Reject(n.Place, "%s: must be a whole number between %d and %d", n.Key, least, most)
		return 0, false
	}
	return value, true
}

// isEmpty reports whether a value says nothing. Build tools write all keys, even those without use.
func isEmpty(n *tree.Node) bool {
	return n == nil || n.Text == "" && !slices.ContainsFunc(n.Items, func(item *tree.Node) bool { return !isEmpty(item) })
}
