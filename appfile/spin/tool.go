package spin

import (
	"slices"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/wasmatrix/wasmatrix/appfile"
)

// The settings of app files that tool.wasmatrix may have. Spin has its own keys for the others.
var (
	httpSettings  = []string{"count", "http-reuse", "http-check", "warm", "header", "basic-auth", "rate-limit"}
	guestSettings = []string{"memory", "cpu", "cpu-hard", "fuel", "run-timeout", "scratch", "constraint", "capability"}
)

// tool reads the table tool.wasmatrix of an app or a component.
func (r *reader) tool(owner *node) (t Tool) {
	n := owner.get("tool").get("wasmatrix")
	known := slices.Concat(httpSettings, guestSettings)
	r.table(n, append(known, "host")...)
	t.Host = r.text(n.get("host"))
	for _, s := range r.Settings {
		if given := n.get(s.Name); given != nil && slices.Contains(known, s.Name) {
			t.Settings = append(t.Settings, appfile.Value{Setting: s.Name, Words: r.words(s, given), Place: given.place})
		}
	}
	return t
}

// words returns the value of a setting as an app file gives it.
func (r *reader) words(s appfile.Setting, n *node) (words []string) {
	switch {
	case s.Kind == appfile.Single && len(n.items) > 0:
		r.reject(n.place, "%s: must be a single value, not %s", s.Name, describe(n.kind))
	case s.Kind == appfile.Pairs || s.Kind == appfile.PairLists:
		for _, e := range r.entries(n) {
			for _, item := range oneOrMore(e) {
				words = append(words, e.key+"="+r.text(item).Value)
			}
		}
	default:
		for _, item := range oneOrMore(n) {
			word, err := s.Read(item.text)
			if item.is(unstable.Table) || item.text == "" {
				r.reject(item.place, "%s has no value; set one or remove the line", s.Name)
			} else if err != nil {
				r.reject(item.place, "%s %.80q: %s", s.Name, item.text, err)
			}
			words = append(words, word)
		}
	}
	return words
}

// apply adds the settings to a component. A single value replaces an earlier one.
func (t Tool) apply(c *draft, all []appfile.Setting) {
	for _, v := range t.Settings {
		switch {
		case c.Text("schedule") != "" && slices.Contains(httpSettings, v.Setting):
		case slices.ContainsFunc(all, func(s appfile.Setting) bool { return s.Name == v.Setting && s.Kind == appfile.Single }):
			c.Values = append(slices.DeleteFunc(c.Values, func(old appfile.Value) bool { return old.Setting == v.Setting }), v)
		default:
			c.add(v.Setting, v.Place, v.Words...)
		}
	}
}
