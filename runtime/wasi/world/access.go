package world

import (
	"maps"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Access holds what a guest was given. Its dependencies call most functions with the zero value.
type Access struct {
	Args []string
	Env  [][2]string // names and values
	// App is the Spin app of which the guest is a component, or nil.
	App App
	// Files is the guest's file system. It may be nil.
	Files *files.FS
	// Session provides the guest's capabilities. It may be nil.
	Session *capability.Session

	variables [][2]string // of App; nil until they are needed
}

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
func (a *Access) Bucket(label string) string {
	switch {
	case a.App != nil:
		return a.App.Bucket(label)
	case label == "default":
		return ""
	}
	return label
}

// Variables returns the names and values of the guest's configuration. Outside of a Spin app, that
// is its environment.
func (a *Access) Variables() [][2]string {
	if a.App == nil {
		return a.Env
	}
	if a.variables == nil {
		a.variables = SortedPairs(a.App.Variables())
	}
	return a.variables
}

// SortedPairs returns names and values in the order of the names.
func SortedPairs(values map[string]string) [][2]string {
	pairs := make([][2]string, 0, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, [2]string{name, values[name]})
	}
	return pairs
}
