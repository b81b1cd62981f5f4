package spin

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// The settings of app files that tool.wasmatrix may have. Spin has its own keys for the others.
var (
	httpSettings = []string{
		"count", "http-reuse", "http-check", "http-max-body", "start-timeout", "warm", "header", "basic-auth", "rate-limit",
	}
	guestSettings = []string{"memory", "cpu", "cpu-hard", "fuel", "run-timeout", "scratch", "constraint", "capability"}
)

// tool reads the table tool.wasmatrix of an app or a component. more are its other known keys.
func (r *reader) tool(owner *tree.Node, more ...string) (t Tool) {
	n := owner.Get("tool").Get("wasmatrix")
	known := slices.Concat(httpSettings, guestSettings)
	r.table(n, slices.Concat(known, more, []string{"host"})...)
	if given := n.Get("private-subjects"); given != nil {
		t.PrivateSubjects = new(r.boolean(given))
	}
	t.Host = r.text(n.Get("host"))
	for _, s := range r.Settings {
		if given := n.Get(s.Name); given != nil && slices.Contains(known, s.Name) {
			t.Settings = append(t.Settings, appfile.Value{Setting: s.Name, Words: given.Words(s, &r.Report), Place: given.Place})
		}
	}
	return t
}

// apply adds the settings to a component. A single value replaces an earlier one.
func (t Tool) apply(c *appfile.Component, all []appfile.Setting) {
	for _, v := range t.Settings {
		if c.Text("schedule") == "" || !slices.Contains(httpSettings, v.Setting) {
			c.Apply(v, all)
		}
	}
}
