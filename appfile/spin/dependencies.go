package spin

import (
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// dependencies reads those of a component.
func (r *reader) dependencies(component *tree.Node) (all []appfile.Dependency) {
	inheritAll := r.boolean(component.Get(appfile.InheritAllKey))
	for _, n := range r.entries(component.Get(appfile.DependenciesKey)) {
		before := len(r.Problems)
		values, inherits := r.dependency(n)
		if inherits == nil && inheritAll {
			inherits = []string{"true"}
		}
		d, err := appfile.ReadDependency(n.Key, n.Place, values, inherits, true)
		if err != nil && len(r.Problems) == before {
			r.Reject(n.Place, "dependency %.80s: %s", n.Key, err)
		}
		all = append(all, d)
	}
	return all
}

func (r *reader) dependency(n *tree.Node) (values map[string]string, inherits []string) {
	if !n.Is(tree.Table) {
		return map[string]string{"version": r.text(n).Value}, nil
	}
	r.table(n, appfile.DependencyKeys()...)
	values = map[string]string{}
	for _, field := range n.Items {
		switch {
		case field.Key != appfile.InheritKey:
			values[field.Key] = r.text(field).Value
		case field.Is(tree.Bool):
			inherits = []string{field.Text}
		default:
			inherits = []string{}
			for _, word := range r.texts(field) {
				inherits = append(inherits, word.Value)
			}
		}
	}
	return values, inherits
}

// withDependencies gives each dependency on another component the source and the build of that one.
func (t *translator) withDependencies(c Component) Component {
	c.Dependencies = slices.Clone(c.Dependencies)
	for n, d := range c.Dependencies {
		if d.Component == "" {
			continue
		}
		at := slices.IndexFunc(t.app.Components, func(other Component) bool { return other.ID.Value == d.Component })
		if at < 0 {
			t.Reject(d.Place, "there is no component %.40q; add [component.%[1]s], or name a file with `path`", d.Component)
			continue
		}
		other := t.app.Components[at]
		if len(other.Dependencies) > 0 {
			t.Reject(d.Place, "component %.40s has dependencies itself; %s", d.Component, composeAdvice)
		}
		d.Module, d.URL, d.Digest = other.Source.Module, other.Source.URL, strings.ToLower(other.Source.Digest)
		c.Dependencies[n], c.EarlierBuilds = d, append(c.EarlierBuilds, other.Build)
	}
	return c
}

// isDependency reports whether another component depends on the one with an id.
func (t *translator) isDependency(id string) bool {
	return slices.ContainsFunc(t.app.Components, func(c Component) bool {
		return slices.ContainsFunc(c.Dependencies, func(d appfile.Dependency) bool { return d.Component == id })
	})
}
