package spin

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/appfile"
)

// App describes a Spin app, with the names that Spin has for its parts.
type App struct {
	Name       Text
	Base       Text // the path in front of all routes
	Variables  []Variable
	Triggers   []Trigger
	Components []Component
	Tool       Tool
}

// Text is a value with its place.
type Text struct {
	Value string
	Place appfile.Place
}

// Pair is a key with a value.
type Pair struct {
	Key string
	Text
}

// Variable is a variable of an app, which templates name as {{ name }}.
type Variable struct {
	Name    Text
	Default *string // nil if the variable is required
	Secret  bool
}

// The types of triggers that wasmatrix supports.
const (
	HTTP = "http"
	Cron = "cron"
)

// Trigger says when a component runs.
type Trigger struct {
	Type      Text
	Component Text // its id
	Route     Text
	Private   bool // in place of a route
	Wagi      bool // the component speaks CGI
	Schedule  Text // a cron expression that begins with the seconds
}

// Component is a module with its settings.
type Component struct {
	ID          Text
	Source      Source
	Environment []Pair
	Variables   []Pair // the values are templates
	Files       Files
	Hosts       []Text // templates of the allowed outbound hosts
	Stores      []Text // labels of key-value stores
	Databases   []Text // labels of SQLite databases
	Build       Build
	Tool        Tool

	Dependencies []appfile.Dependency
	// EarlierBuilds are those of the components on which it depends.
	EarlierBuilds []Build
}

// Builds returns what builds the component, in order.
func (c Component) Builds() []Build {
	return slices.DeleteFunc(append(slices.Clone(c.EarlierBuilds), c.Build), func(b Build) bool { return len(b.Commands) == 0 })
}

// settingsSize returns about how many bytes the component adds to the settings of an app.
func (c Component) settingsSize() (size int) {
	for _, p := range slices.Concat(c.Environment, c.Variables) {
		size += len(p.Key) + len(p.Value) + 1
	}
	for _, t := range slices.Concat(c.Hosts, c.Stores, c.Databases) {
		size += len(t.Value) + 1
	}
	return size
}

// Source says where a module is. It has a module or a URL.
type Source struct {
	Module string // as in an app file: a path, an image or a hash
	URL    string
	Digest string // of the content at the URL, as sha256:HEX
	Place  appfile.Place
}

// Build says how a component is built.
type Build struct {
	Commands []string
	Dir      string // relative to the manifest
	Watch    []Text // patterns, relative to Dir
	Place    appfile.Place
}

// Tool holds the table tool.wasmatrix, which Spin ignores.
type Tool struct {
	PrivateSubjects *bool // only for an app; nil if it is not set

	Host     Text // of all routes
	Settings []appfile.Value
}
