package appfile

import (
	"fmt"
	"slices"
	"strings"
)

// File is the content of an app file.
type File struct {
	App string
	// ID tells the project from others whose apps have the same name. It may be empty.
	ID         string
	Components []Component // in the order of the file
	// Migrations names a directory with SQL files. It has no words if the app has none.
	Migrations Value
	// PrivateSubjects keeps the messages of all components within the app. It is nil if the file
	// doesn't say.
	PrivateSubjects *bool
}

// Component is a part of an app.
type Component struct {
	Name   string
	Place  Place
	Values []Value

	Dependencies []Dependency
}

// Value is what a file says for one setting.
type Value struct {
	Setting string
	Words   []string // one for each time that the flag would be given
	Place   Place
	// Default is set if a translation has chosen the value, and not the file.
	Default bool
}

// Get returns the value of a setting. If the component lacks it, the value has no words, and the
// place of the component.
func (c Component) Get(setting string) Value {
	if n := slices.IndexFunc(c.Values, func(v Value) bool { return v.Setting == setting }); n >= 0 {
		return c.Values[n]
	}
	return Value{Setting: setting, Place: c.Place}
}

// Text returns the value of a setting that has one word, or "".
func (c Component) Text(setting string) string { return strings.Join(c.Get(setting).Words, " ") }

// Setting describes a key that components may have.
type Setting struct {
	Name    string
	Kind    Kind
	Help    string
	Choices []string // the usual values, which editors offer
	// Read checks a word, and returns it in its normal form. It may be nil.
	Read func(word string) (string, error)
}

// Kind determines the forms that the value of a setting may have.
type Kind int

// The kinds of settings.
const (
	Single    Kind = iota // one value
	Script                // one value, whose variables are left to a shell
	List                  // one value or several
	Arguments             // like List, but values may be empty, and keep their spaces
	Pairs                 // a map, or a list of K=V
	PairLists             // like Pairs, but a key may have a list, which is joined with commas
)

// Place is a position in a file. Lines and columns count from 1.
type Place struct {
	File         string
	Line, Column int
}

func (p Place) String() string {
	if p.Line == 0 { // a part of an image
		return p.File
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Problem is a mistake in a file.
type Problem struct {
	Place   Place
	Message string
}

func (p Problem) String() string { return p.Place.String() + ": " + p.Message }

// Problems is the error for a file with mistakes.
type Problems []Problem

func (all Problems) Error() string {
	lines := make([]string, 0, len(all))
	for _, p := range all {
		lines = append(lines, p.String())
	}
	return strings.Join(lines, "\n")
}
