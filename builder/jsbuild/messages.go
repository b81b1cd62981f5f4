package jsbuild

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/evanw/esbuild/pkg/api"
)

const (
	// mostMessages is how many errors or warnings are shown.
	mostMessages = 10
	// excerptReach is how many bytes of a line are shown on each side of a mistake.
	excerptReach = 80
)

// builtInFile matches the namespace with which esbuild names a built-in module.
const builtInFile = `(?:` + imported + `|` + extended + `):`

var (
	builtInPrefix = regexp.MustCompile(builtInFile)
	unresolved    = regexp.MustCompile(`^Could not resolve "(.+?)"( \(originally ".*"\))?$`)
	noExport      = regexp.MustCompile(`^No matching export in "` + builtInFile + `(.+)" for import "(.+)"$`)
	noLoader      = regexp.MustCompile(`^No loader is configured for "(.+)" files`)
	// packageName matches the names that npm accepts.
	packageName = regexp.MustCompile(`^(@[\w.-]+/)?\w[\w.-]*$`)
)

// failure returns the error of a build, with the source of each mistake.
func (b *bundler) failure(mistakes []api.Message) error {
	var lines []string
	for n, m := range mistakes {
		text := b.explain(m)
		if n < mostMessages {
			lines = append(append(lines, b.place(m.Location)+text), excerpt(m.Location)...)
		}
	}
	if more := len(mistakes) - mostMessages; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return invalid("%s %w:\n%s", b.Entry, ErrCompile, strings.Join(lines, "\n"))
}

func (b *bundler) warnings(all []api.Message) (notes []string) {
	for _, m := range all[:min(len(all), mostMessages)] {
		notes = append(notes, b.place(m.Location)+builtInPrefix.ReplaceAllString(m.Text, ""))
	}
	return notes
}

// explain returns the text of an error. esbuild's own advice names flags that our users don't have.
func (b *bundler) explain(m api.Message) string {
	if m.Location != nil && strings.Contains(m.Location.LineText, "\x00") {
		return "the file seems to be in UTF-16; save it as UTF-8"
	}
	if match := noExport.FindStringSubmatch(m.Text); match != nil {
		return fmt.Sprintf("wasmatrix's %s has no export %s; docs/reference/javascript-apis.md lists what it has",
			match[1], match[2])
	}
	if match := noLoader.FindStringSubmatch(m.Text); match != nil {
		return fmt.Sprintf("%s files can't be imported; name the file .txt for its text or .bin for its bytes, "+
			"or add `with { type: 'text' }`", match[1])
	}
	match := unresolved.FindStringSubmatch(m.Text)
	if match == nil || m.Location == nil {
		return m.Text
	}
	path, importer := match[1], b.absolute(m.Location.File)
	b.awaits(importer, path)
	switch name := packageOf(path); {
	case name == "":
		return "there is no file " + path
	case strings.HasPrefix(path, "cloudflare:"), strings.HasPrefix(path, "wasmatrix:"):
		return "wasmatrix has no module " + path
	case builtInName.MatchString(path):
		b.awaits(b.entry, "unenv")
		return fmt.Sprintf("wasmatrix has no module %s; if the app can do without the parts that need an operating system, "+
			"run `npm install unenv@2.0.0-rc.24`", fullName(path))
	case !packageName.MatchString(name):
		return fmt.Sprintf("%s is neither a file nor a package; check the paths in tsconfig.json", path)
	case installedIn(name, filepath.Dir(importer)) == "":
		return fmt.Sprintf("the package %s is not installed; run `npm install`, or `npm install %[1]s` if it is new", name)
	default:
		return fmt.Sprintf("the package %s has no file for the import %s; check its version, and that it is built", name, path)
	}
}

// place returns the beginning of a message, with a path that editors and terminals can open.
func (b *bundler) place(at *api.Location) string {
	if at == nil || strings.HasPrefix(at.File, "<") {
		return ""
	}
	path := b.absolute(at.File)
	if here, err := filepath.Abs("."); err == nil {
		if here, err = filepath.EvalSymlinks(here); err == nil {
			if short, err := filepath.Rel(here, path); err == nil && len(short) < len(path) {
				path = short
			}
		}
	}
	before := at.LineText[:min(at.Column, len(at.LineText))]
	return fmt.Sprintf("%s:%d:%d: ", path, at.Line, utf8.RuneCountInString(before)+1)
}

// excerpt returns the line of a mistake, and one that points at it.
func excerpt(at *api.Location) []string {
	if at == nil || at.LineText == "" || strings.Contains(at.LineText, "\x00") {
		return nil
	}
	line, _, _ := strings.Cut(strings.ReplaceAll(at.LineText, "\t", " "), "\n")
	column := min(at.Column, len(line))
	before := strings.TrimLeft(strings.ToValidUTF8(line[max(column-excerptReach, 0):column], ""), " ")
	after := strings.ToValidUTF8(line[column:min(column+excerptReach, len(line))], "")
	const indent = "    "
	return []string{indent + before + after, indent + strings.Repeat(" ", utf8.RuneCountInString(before)) + "^"}
}
