package component

import (
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

const (
	words = `[a-z][0-9a-z]*(-[0-9a-z]+)*`
	label = `([a-z][0-9a-z]*|[A-Z][0-9A-Z]*)(-([0-9a-z]+|[0-9A-Z]+))*`
	// Semantic version 2.0.
	number  = `(0|[1-9][0-9]*)`
	version = number + `\.` + number + `\.` + number + `(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?`
	// canonVersion is the part of a version that tells which others are compatible.
	canonVersion = `([1-9][0-9]*|0\.[1-9][0-9]*|0\.0\.[1-9][0-9]*|0\.0\.0)`
)

var (
	plainPattern     = regexp.MustCompile(`^(\[constructor\]` + label + `|\[(method|static)\]` + label + `\.` + label + `)$`)
	interfacePattern = regexp.MustCompile(`^` + words + `:` + words + `/` + label + `(@(` + version + `|` + canonVersion + `))?$`)
)

// isLabel reports whether a name is in kebab case: words of letters and digits, each in one case.
func isLabel(name string) bool {
	for i, word := range strings.Split(name, "-") {
		lower, upper := false, false
		for _, c := range []byte(word) {
			switch {
			case 'a' <= c && c <= 'z':
				lower = true
			case 'A' <= c && c <= 'Z':
				upper = true
			case c < '0' || c > '9':
				return false
			}
		}
		if word == "" || lower && upper || i == 0 && word[0] <= '9' {
			return false
		}
	}
	return true
}

// label reads the name of a field, case, flag or parameter.
func (r *reader) label() string {
	name := r.name()
	if !isLabel(name) {
		fail("`%s` is not in kebab case", name)
	}
	return name
}

// externName is the name of an import or export.
type externName struct {
	string
	implements bool // it names an interface that the item implements
}

// externName reads the name of an import or export.
func (r *reader) externName() externName {
	form := r.Byte()
	if form > 2 {
		fail("invalid leading byte (%#x) for the name of an import or export", form)
	}
	name := r.name()
	switch {
	case isLabel(name), plainPattern.MatchString(name), interfacePattern.MatchString(name):
	case strings.Contains(name, ":"):
		fail("`%s` is not a valid extern name: one of its parts is not in kebab case, or has a wrong version", name)
	default:
		fail("`%s` is not in kebab case", name)
	}
	return externName{name, form == 2 && r.attributes()}
}

// check fails if the item can't implement an interface.
func (n externName) check(k sort) string {
	switch {
	case !n.implements:
	case k != instances:
		fail("only instances can have an `implements`")
	case !isLabel(n.string):
		fail("name `%s` is not valid with `implements`", n.string)
	}
	return n.string
}

// attributes reads information for developers, and reports whether it names an interface.
func (r *reader) attributes() (implements bool) {
	seen := map[byte]bool{}
	for range r.count() {
		k, text := r.Byte(), r.name()
		if k > 2 || seen[k] {
			fail("unknown or duplicate attribute %#x of an import or export", k)
		}
		seen[k] = true
		if k == 0 && !interfacePattern.MatchString(text) {
			fail("`%s` is not a valid name of an interface: it must be an interface", text)
		}
	}
	return seen[0]
}

// unique checks the names of fields, cases or parameters. They must differ by more than case.
func unique(fields []abi.Field, what string) {
	seen := make(map[string]string, len(fields))
	for _, f := range fields {
		key := strings.ToLower(f.Name)
		if other, twice := seen[key]; twice {
			fail("%s name `%s` conflicts with previous name `%s`", what, f.Name, other)
		}
		seen[key] = f.Name
	}
}

// strongKey returns a text that is equal for names that code generators could confuse.
func strongKey(name string) string {
	name = strings.ToLower(name)
	annotation, rest, ok := strings.Cut(name, "]")
	if !ok || annotation == "[constructor" {
		return name
	}
	if resource, function, _ := strings.Cut(rest, "."); resource == function {
		return resource
	}
	return rest
}

// addUnique adds an import or export whose name must differ from all others.
func (i *instance) addUnique(name string, m member, what string) {
	key := strongKey(name)
	if i.keys == nil {
		i.keys = map[string]string{}
	}
	if other, twice := i.keys[key]; twice {
		fail("%s name `%s` conflicts with previous name `%s`", what, name, other)
	}
	i.keys[key] = name
	i.add(name, m)
}

// compatible returns the name of an interface with only the part of its version that matters:
// wasi:io/streams@0.2 for wasi:io/streams@0.2.3. Versions before a release may differ from others.
func compatible(name string) string {
	base, version, versioned := strings.Cut(name, "@")
	if !versioned {
		return name
	}
	version, _, _ = strings.Cut(version, "+")
	version, _, _ = strings.Cut(version, "-")
	parts := strings.Split(version, ".")
	for i, p := range parts {
		if p != "0" {
			return base + "@" + strings.Join(parts[:i+1], ".")
		}
	}
	return name
}
