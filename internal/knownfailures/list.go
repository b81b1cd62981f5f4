package knownfailures

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Kind says how a test fails.
type Kind string

// The kinds of failures, from the most harmless one.
const (
	Missing Kind = "missing" // an error names what we lack
	Text    Kind = "text"    // an error has another text, or an argument is checked differently
	Result  Kind = "result"  // the result differs, and no error says so
)

// An Entry describes one name of a list.
type Entry struct {
	Name   string // without the exclamation mark, but with the star
	Kind   Kind
	Reason string
	NotRun bool
}

// A List holds the entries of a file in their order.
type List []Entry

var namePattern = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)

// Read returns the list in a file.
func Read(path string) (List, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	list, err := Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

// Parse returns the list in a text. It returns an error if a paragraph lacks its kind, its reason
// or its tests, or if a name occurs twice.
func Parse(text string) (List, error) {
	var list List
	var paragraph []string
	for index, line := range strings.Split(text+"\n", "\n") {
		switch {
		case strings.HasPrefix(line, "#"):
		case strings.TrimSpace(line) != "":
			paragraph = append(paragraph, line)
		case len(paragraph) > 0:
			if err := list.add(paragraph); err != nil {
				return nil, fmt.Errorf("the paragraph that ends in line %d: %w", index, err)
			}
			paragraph = nil
		}
	}
	return list, nil
}

func (l *List) add(paragraph []string) error {
	isIndented := func(line string) bool { return line[0] == ' ' || line[0] == '\t' }
	firstNames := slices.IndexFunc(paragraph, isIndented)
	if firstNames < 0 {
		return errors.New("it names no tests: add them in indented lines")
	}
	kind, reason, _ := strings.Cut(strings.Join(paragraph[:firstNames], " "), ": ")
	if !slices.Contains([]Kind{Missing, Text, Result}, Kind(kind)) || strings.TrimSpace(reason) == "" {
		return fmt.Errorf("it begins with %q: begin it with missing:, text: or result:, and a reason", paragraph[0])
	}
	for _, line := range paragraph[firstNames:] {
		if !isIndented(line) {
			return fmt.Errorf("%q follows the names: indent it, or put an empty line before it", line)
		}
		for _, name := range namePattern.FindAllString(line, -1) {
			if unquoted, err := strconv.Unquote(name); err == nil && name[0] == '"' {
				name = unquoted
			}
			name, notRun := strings.CutPrefix(name, "!")
			if slices.ContainsFunc(*l, func(e Entry) bool { return e.Name == name }) {
				return fmt.Errorf("%s is listed twice: keep it under its worst kind of failure", name)
			}
			*l = append(*l, Entry{Name: name, Kind: Kind(kind), Reason: reason, NotRun: notRun})
		}
	}
	return nil
}

// Find returns the entry of a test, and reports whether there is one. The exact name goes before
// names with a star, of which the first one applies.
func (l List) Find(test string) (Entry, bool) {
	index := slices.IndexFunc(l, func(e Entry) bool { return e.Name == test })
	if index < 0 {
		index = slices.IndexFunc(l, func(e Entry) bool {
			prefix, hasStar := strings.CutSuffix(e.Name, "*")
			return hasStar && strings.HasPrefix(test, prefix)
		})
	}
	if index < 0 {
		return Entry{}, false
	}
	return l[index], true
}

// Check returns an error if a test failed and isn't listed, or passed and is listed.
func (l List) Check(test string, failed bool) error {
	entry, listed := l.Find(test)
	switch {
	case failed && !listed:
		return fmt.Errorf("%s fails: mend it, or add it to the list of known failures", test)
	case listed && !failed:
		return fmt.Errorf("%s passes: remove %s from the list of known failures", test, entry.Name)
	}
	return nil
}
