package sqlfiles

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// maxFiles limits the migrations of an app, because one call lists them all.
const maxFiles = 10_000

// layout holds the rules by which a tool chooses and orders the files of a directory.
type layout struct {
	runs    func(name string) bool
	rule    string // why other files don't run
	compare func(a, b string) int
}

// usualName matches a file in the directory, or one that Drizzle 1.0, Prisma or Diesel has nested.
var usualName = regexp.MustCompile(`^[^/]+((?i:\.sql)|/migration\.sql|/up\.sql)$`)

var (
	upName     = regexp.MustCompile(`^\d+_[^/]*\.up\.(?i:sql)$`)
	flywayName = regexp.MustCompile(`^(V\d[\d._]*|R)__[^/]*\.sql$`)
)

// tools are recognized by a file that has their form of names, and their mark in its text.
var tools = []struct {
	name       *regexp.Regexp
	mark, rule string
	compare    func(a, b string) int
}{
	{regexp.MustCompile(`^0*[1-9]\d*_[^/]*\.sql$`), "+goose ", "goose runs only NUMBER_NAME.sql, from the number 1", byNumbers},
	{regexp.MustCompile(`^\d[^/]*\.sql$`), "migrate:up", "dbmate runs only files that begin with a number", byNumbers},
	{upName, "", "golang-migrate runs only NUMBER_NAME.up.sql", byNumbers},
	{flywayName, "", "only Flyway's VNUMBER__NAME.sql and R__NAME.sql run", asFlyway},
}

// list returns the files that may be migrations: those with SQL in the directory and one level
// below it, and those that the pattern matches.
func (d Directory) list() (names []string, err error) {
	entries, err := os.ReadDir(d.Path)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if name := entry.Name(); path.Ext(name) == ".go" && versionOf(name) > 0 && !strings.HasSuffix(name, "_test.go") {
			return nil, fmt.Errorf("%s is a migration in Go; run goose in a component with release-step: true instead", name)
		} else if strings.EqualFold(path.Ext(name), ".sql") {
			names = append(names, name)
		}
	}
	if extended.MatchString(d.Pattern) {
		return nil, fmt.Errorf("the pattern %q has a form that wasmatrix lacks; use *, **, ?, [a-z] and {a,b}", d.Pattern)
	}
	more, err := doublestar.Glob(os.DirFS(d.Path), cmp.Or(d.Pattern, "[^.]*/*.sql"), doublestar.WithFilesOnly(),
		doublestar.WithFailOnIOErrors())
	if err != nil {
		return nil, fmt.Errorf("find the files of %s: %w", filepath.Join(d.Path, d.Pattern), err)
	}
	names = slices.DeleteFunc(append(names, more...), func(name string) bool { return strings.Contains("/"+name, "/.") })
	slices.Sort(names)
	return slices.Compact(names), nil
}

// extended matches the patterns that only wrangler's library has, such as !(a) and {1..9}.
var extended = regexp.MustCompile(`^!|[!?*+@]\(|\{\w+\.\.\w|\[\[:`)

// layoutOf returns the rules of the tool that the files are for.
func (d Directory) layoutOf(names []string, journal []journalEntry) layout {
	matching := func(pattern string) func(string) bool {
		return func(name string) bool { return doublestar.MatchUnvalidated(pattern, name) }
	}
	switch {
	case d.Pattern != "":
		return layout{matching(d.Pattern), "migrations_pattern doesn't match", asWrangler}
	case d.D1 && slices.ContainsFunc(names, matching("*.sql")):
		return layout{matching("*.sql"), "without migrations_pattern, wrangler runs only *.sql", asWrangler}
	case len(journal) > 0:
		position := map[string]int{}
		for n, entry := range journal {
			position[entry.Tag+".sql"] = n + 1
		}
		return layout{
			func(name string) bool { return position[name] > 0 }, "Drizzle runs only what meta/_journal.json lists",
			func(a, b string) int { return position[a] - position[b] },
		}
	}
	for _, t := range tools {
		if slices.ContainsFunc(names, func(name string) bool { return t.name.MatchString(name) && d.contains(name, t.mark) }) {
			return layout{t.name.MatchString, t.rule, t.compare}
		}
	}
	if slices.ContainsFunc(names, matching("*/{migration,up}.sql")) && !slices.ContainsFunc(names, matching("[0-9]*")) {
		return layout{matching("*/{migration,up}.sql"), "Drizzle, Prisma and Diesel run one file of each directory", asDiesel}
	}
	return layout{usualName.MatchString, "only migration.sql or up.sql runs in a subdirectory", byNumbers}
}

// contains reports whether a file has a text. Reading the migration reports any error.
func (d Directory) contains(name, text string) bool {
	if text == "" {
		return true
	}
	content, _ := textfile.Read(filepath.Join(d.Path, name))
	return strings.Contains(string(content), text)
}

var number = regexp.MustCompile(`\d+`)

// byNumbers compares names, and the numbers in them by their value, so 10 follows 9.
func byNumbers(a, b string) int {
	pad := func(digits string) string { return fmt.Sprintf("%020s", digits) }
	return cmp.Or(cmp.Compare(number.ReplaceAllStringFunc(a, pad), number.ReplaceAllStringFunc(b, pad)), cmp.Compare(a, b))
}

// asWrangler compares each part of two paths by its first number, and then as text. Parts without
// a number come last.
func asWrangler(a, b string) int {
	return slices.CompareFunc(strings.Split(a, "/"), strings.Split(b, "/"), func(a, b string) int {
		key := func(part string) string {
			return fmt.Sprintf("%040s", cmp.Or(digitsOf(part), strings.Repeat("9", 40))) + part
		}
		return cmp.Compare(key(a), key(b))
	})
}

// asFlyway puts V1 before V1.1 and V1_2, and repeatable migrations last.
func asFlyway(a, b string) int {
	version := func(name string) string {
		before, _, _ := strings.Cut(name, "__")
		return strings.ReplaceAll(strings.TrimPrefix(before, "V"), "_", ".")
	}
	return cmp.Or(byNumbers(version(a), version(b)), cmp.Compare(a, b))
}

// asDiesel ignores the dashes in a version, so 2024-01-05-120000 follows 20170105120000.
func asDiesel(a, b string) int {
	plain := func(name string) string {
		if path.Base(name) != "up.sql" {
			return name
		}
		return strings.Replace(name, "-", "", 3)
	}
	return cmp.Or(byNumbers(plain(a), plain(b)), cmp.Compare(a, b))
}

func digitsOf(name string) string {
	return strings.TrimSuffix(name, strings.TrimLeft(name, "0123456789"))
}

// versionOf returns the number at the beginning of a name, or 0.
func versionOf(name string) int64 {
	version, err := strconv.ParseInt(digitsOf(name), 10, 64)
	if err != nil {
		return 0
	}
	return version
}

// journalEntry is a migration in Drizzle's journal.
type journalEntry struct {
	Tag  string // the name of its file, without the ending
	When int64
}

// journal returns Drizzle's journal, if the directory has one.
func (d Directory) journal() ([]journalEntry, error) {
	name := filepath.Join(d.Path, "meta", "_journal.json")
	text, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var journal struct{ Entries []journalEntry }
	if err == nil {
		err = json.Unmarshal(text, &journal)
	}
	if err != nil {
		return nil, fmt.Errorf("Drizzle's journal %s: %w", name, err) //nolint:staticcheck // it is a name
	}
	return journal.Entries, nil
}
