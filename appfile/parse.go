package appfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// MaxBytes is the maximum size of an app file.
	MaxBytes = 1 << 20
	// maxExpanded limits the size of a file with its aliases replaced. Each node counts as nodeBytes
	// more than its text.
	maxExpanded, nodeBytes = 8 << 20, 32
	// maxMerges limits how deeply maps are merged with <<.
	maxMerges = 16
	// MaxProblems is how many mistakes are reported at once.
	MaxProblems = 20
)

// Options describe how to read an app file. All fields are required.
type Options struct {
	Settings []Setting
	// Lookup returns the value of a variable.
	Lookup func(name string) (value string, ok bool)
	// Similar returns the name that is probably meant by an unknown word, or "".
	Similar func(word string, names []string) string
	// Boolean converts the words for true and false.
	Boolean func(word string) (string, error)
}

// foreign maps the keys of Compose, Fly and Spin to ours.
var foreign = map[string]string{
	"name": "app", "application": "app", "services": "components", "environment": "env", "ports": "http", "port": "http",
	"routes": "http", "volumes": "files", "command": "args", "source": "module", "cron": "schedule", "healthcheck": "http-check",
	"scale": "count", "headers": "header", "migrations_dir": "migrations", "release_command": "release-step",
}

type parser struct {
	Options

	name     string
	size     int // of all nodes that were read
	problems Problems
}

// entry is a key of a map with its value.
type entry struct{ key, value *yaml.Node }

// Parse reads an app file in UTF-8. The error is of the type [Problems].
func Parse(name string, text []byte, opts Options) (*File, error) {
	start := Place{name, 1, 1}
	if len(text) > MaxBytes {
		return nil, Problems{{start, "the file is larger than 1MiB; is it an app file?"}}
	}
	root, err := load(name, text)
	if err != nil {
		return nil, err
	}
	if root == nil || root.Kind != yaml.MappingNode {
		return nil, Problems{{start, "an app file begins with `app: NAME`, followed by `components:`"}}
	}
	p := &parser{Options: opts, name: name}
	f := p.file(root)
	if p.size > maxExpanded {
		return nil, Problems{{start, "aliases and variables make the file too large"}}
	}
	if len(p.problems) > 0 {
		slices.SortStableFunc(p.problems, func(a, b Problem) int { return a.Place.Line - b.Place.Line })
		return nil, p.problems
	}
	return f, nil
}

func (p *parser) file(root *yaml.Node) *File {
	f := &File{}
	for _, e := range p.entries(root, 0) {
		switch key := e.key.Value; {
		case key == "app":
			name, ok := p.text("app", e.value)
			if f.App = name; ok {
				p.checkName(e.value, "app", name)
			}
		case key == "id":
			id, _ := p.text(key, e.value)
			f.ID = strings.ToLower(strings.TrimSpace(id))
		case key == "components":
			f.Components = p.components(e)
		case key == "migrations":
			f.Migrations = Value{Setting: key, Words: p.words(Setting{Name: key}, e), Place: p.place(e.value)}
		case key == "private-subjects":
			if words := p.words(Setting{Name: key, Read: p.Boolean}, e); len(words) > 0 {
				f.PrivateSubjects = new(slices.Contains(words, "true"))
			}
		case key == "$schema", strings.HasPrefix(key, "x-"): // for editors, and for anchors
		default:
			p.unknown(e.key, []string{"app", "id", "components", "migrations", "private-subjects"},
				"only app, id, components, migrations and private-subjects are at the top; settings belong to a component")
		}
	}
	switch {
	case len(p.problems) > 0:
	case f.App == "":
		p.reject(root, "the app has no name; add `app: NAME`")
	case len(f.Components) == 0:
		p.reject(root, "the app has no components; add `components:`, or remove the app with `wasmatrix app rm %s`", f.App)
	}
	return f
}

func (p *parser) components(list entry) (all []Component) {
	if list.value.Kind != yaml.MappingNode {
		p.reject(list.key, "components: must be names with their settings, such as `api: {module: api.wasm}`, not %s",
			describe(list.value))
		return nil
	}
	for _, e := range p.entries(list.value, 0) {
		p.checkName(e.key, "component", e.key.Value)
		if e.value.Kind != yaml.MappingNode {
			p.reject(e.key, "component %s has no settings; indent them below its name, such as `module: FILE`", e.key.Value)
			continue
		}
		all = append(all, p.component(e))
	}
	return all
}

func (p *parser) component(named entry) Component {
	c := Component{Name: named.key.Value, Place: p.place(named.key)}
	var names []string
	for _, s := range p.Settings {
		names = append(names, s.Name)
	}
	var dependencies *entry
	var inheritAll bool
	for _, e := range p.entries(named.value, 0) {
		switch n := slices.Index(names, e.key.Value); {
		case n >= 0:
			c.Values = append(c.Values, Value{Setting: names[n], Words: p.words(p.Settings[n], e), Place: p.place(e.value)})
		case e.key.Value == DependenciesKey:
			dependencies = &e
		case spinKey(e.key.Value) == InheritAllKey:
			inheritAll = slices.Contains(p.words(Setting{Name: e.key.Value, Read: p.Boolean}, e), "true")
		default:
			known := append(slices.Clip(names), DependenciesKey)
			p.unknown(e.key, known, "a component has "+strings.Join(known, ", "))
		}
	}
	if dependencies != nil {
		c.Dependencies = p.dependencies(*dependencies, inheritAll)
	}
	return c
}

// entries returns the entries of a map, followed by those that << adds.
func (p *parser) entries(n *yaml.Node, depth int) (all []entry) {
	var merged []entry
	first := map[string]*yaml.Node{}
	for i := 0; i+1 < len(n.Content) && p.size <= maxExpanded; i += 2 {
		key, value := p.resolve(n.Content[i]), p.resolve(n.Content[i+1])
		switch {
		case key.Kind != yaml.ScalarNode:
			p.reject(key, "keys must be words, not %s; variables look like ${NAME}", describe(key))
		case key.Value == "<<":
			merged = append(merged, p.merge(entry{key, value}, depth)...)
		case first[key.Value] != nil:
			p.reject(key, "%s is already set in line %d; remove one, or join their values", key.Value, first[key.Value].Line)
		default:
			first[key.Value], all = key, append(all, entry{key, value})
		}
	}
	for _, e := range merged {
		if first[e.key.Value] == nil {
			first[e.key.Value], all = e.key, append(all, e)
		}
	}
	return all
}

func (p *parser) merge(e entry, depth int) (all []entry) {
	for _, from := range p.items(e.value) {
		if from.Kind != yaml.MappingNode || depth == maxMerges {
			p.reject(e.key, "<< needs the alias of another map, such as `<<: *defaults`")
			break
		}
		all = append(all, p.entries(from, depth+1)...)
	}
	return all
}

// items returns the items of a list, or else the node itself.
func (p *parser) items(n *yaml.Node) (all []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	for i := 0; i < len(n.Content) && p.size <= maxExpanded; i++ {
		all = append(all, p.resolve(n.Content[i]))
	}
	return all
}

// resolve returns what an alias stands for, or else the node itself.
func (p *parser) resolve(n *yaml.Node) *yaml.Node {
	n = cmp.Or(n.Alias, n)
	p.size += nodeBytes + len(n.Value)
	return n
}

func (p *parser) checkName(n *yaml.Node, of, name string) {
	if err := fact.ValidateAppName(name); err != nil {
		p.reject(n, "%s %s", of, err)
	}
}

// unknown rejects a key. It gives the advice if no name is similar.
func (p *parser) unknown(key *yaml.Node, names []string, advice string) {
	word := fmt.Sprintf("%.40s", key.Value)
	best := foreign[strings.ToLower(word)]
	if !slices.Contains(names, best) {
		best = p.Similar(strings.TrimLeft(word, "-"), names)
	}
	if before, _, joined := strings.Cut(word, ":"); joined && slices.Contains(names, before) {
		advice = "add a space after the colon"
	} else if best != "" {
		advice = fmt.Sprintf("did you mean %q?", best)
	}
	p.reject(key, "unknown key %q; %s", word, advice)
}

func (p *parser) place(n *yaml.Node) Place { return Place{p.name, max(n.Line, 1), max(n.Column, 1)} }

func (p *parser) reject(n *yaml.Node, format string, args ...any) {
	problem := Problem{p.place(n), fmt.Sprintf(format, args...)}
	if len(p.problems) < MaxProblems && !slices.Contains(p.problems, problem) { // aliases repeat mistakes
		p.problems = append(p.problems, problem)
	}
}

func describe(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a map"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case isNull(n):
		return "empty"
	}
	return "a single value"
}
