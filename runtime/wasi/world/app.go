package world

import (
	"maps"
	"slices"
)

// App is the Spin app of which a guest is a component.
type App interface {
	// Bucket and Database return the names that the labels of spin.toml stand for.
	Bucket(label string) string
	Database(label string) string
	// Variables returns the component's variables by name.
	Variables() map[string]string
}

// KeyValueCapability is the provider that interfaces for keys use, as they have no name for it.
const KeyValueCapability = "kv"

// Bucket returns the bucket for the label of a store. It is empty for the instance's own.
func (g *Guest) Bucket(label string) string {
	switch {
	case g.App != nil:
		return g.App.Bucket(label)
	case label == "default":
		return ""
	}
	return label
}

// Variables returns the names and values of the guest's configuration. Outside of a Spin app, that
// is its environment.
func (g *Guest) Variables() [][2]string {
	if g.App == nil {
		return g.Env
	}
	if g.variables == nil {
		g.variables = SortedPairs(g.App.Variables())
	}
	return g.variables
}

// SortedPairs returns names and values in the order of the names.
func SortedPairs(values map[string]string) [][2]string {
	pairs := make([][2]string, 0, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, [2]string{name, values[name]})
	}
	return pairs
}
