package sqlfiles

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Directory describes where the migrations of a database are.
type Directory struct {
	Path  string
	Place appfile.Place // where the app file names it
	// D1 says that wrangler's rules apply. Strings may be in double quotes then, and DELETE and
	// UPDATE may have a LIMIT.
	D1 bool
	// Pattern, which is relative to Path, and Table are wrangler's settings. Both may be empty.
	Pattern, Table string

	drizzle bool // it has Drizzle's journal
}

// Set holds the migrations of a directory.
type Set struct {
	Files   []File   // in order
	Notes   []string // about other files with SQL
	Skipped []string // the names of those, and of undo scripts
}

// File is a migration on this machine.
type File struct {
	*pb.Migration

	Path       string
	Statements []*pb.MigrationStatement
	// Doubt is set if the file may be an undo script, or have one. It must not run then.
	Doubt error
}

// Read returns the migrations that their own tool would run.
func Read(d Directory) (set Set, problems appfile.Problems) {
	names, err := d.list()
	var journal []journalEntry
	if err == nil {
		journal, err = d.journal()
	}
	if err != nil {
		return set, appfile.Problems{{Place: d.Place, Message: "migrations: " + err.Error()}}
	}
	chosen := set.choose(d, names, d.layoutOf(names, journal))
	if len(chosen) > maxFiles {
		return set, appfile.Problems{{Place: d.Place, Message: fmt.Sprintf("migrations: %s has %d files: at most %d",
			d.Path, len(chosen), maxFiles)}}
	}
	d.drizzle = len(journal) > 0
	times := map[string]int64{}
	for _, entry := range journal {
		times[entry.Tag+".sql"] = entry.When
	}
	for _, name := range chosen {
		f := File{Path: filepath.Join(d.Path, name)}
		f.Migration = &pb.Migration{Name: name, Version: versionOf(name), DrizzleTime: times[name], D1Table: d.Table}
		if line, err := f.read(d, times[name] == 0 && mayBeUndo(name, names)); err != nil {
			problems = append(problems, f.problem(line, err.Error())...)
		}
		if d.D1 && len(f.Statements) > 0 {
			f.Statements = slices.Insert(f.Statements, 0, &pb.MigrationStatement{Text: capability.LenientSyntax})
		}
		set.Files = append(set.Files, f)
	}
	return set, problems
}

// choose returns the names of the migrations in order, and notes the other files.
func (s *Set) choose(d Directory, names []string, l layout) (chosen []string) {
	var others []string
	for _, name := range names {
		switch {
		case isUndo(name, names):
			s.Skipped = append(s.Skipped, strings.ToValidUTF8(name, "?"))
		case l.runs(name):
			chosen = append(chosen, name)
		default:
			s.Skipped, others = append(s.Skipped, strings.ToValidUTF8(name, "?")), append(others, name)
		}
	}
	if len(others) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("these files of %s don't run, because %s: %.300s", d.Path, l.rule,
			strings.Join(others, ", ")))
	} else if len(chosen) == 0 && d.Pattern != "" {
		s.Notes = append(s.Notes, fmt.Sprintf("no migration in %s matches %s", d.Path, d.Pattern))
	}
	slices.SortFunc(chosen, l.compare)
	return chosen
}

// Find returns the name of the migration that a user means with a name or a path, or "".
func (s *Set) Find(given string) string {
	absolute, _ := filepath.Abs(given) // without a working directory, only names match
	for _, f := range s.Files {
		if path, err := filepath.Abs(f.Path); f.GetName() == given || err == nil && path == absolute {
			return f.GetName()
		}
	}
	return ""
}

// read reads the content of a file, whose name may be that of an undo script. With an error, it
// returns the line of the mistake.
func (f *File) read(d Directory, doubtfulName bool) (line int, err error) {
	raw, err := textfile.Read(f.Path)
	if err != nil {
		return 1, err
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(raw))
	if !utf8.ValidString(text) || !utf8.ValidString(f.GetName()) {
		before, _, _ := strings.Cut(strings.ToValidUTF8(text, "\x00"), "\x00")
		return 1 + strings.Count(before, "\n"), errors.New("this is not UTF-8; save the file as UTF-8")
	}
	unmarked := notUndoLine.ReplaceAllString(text, "")
	f.Checksum = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.TrimSpace(advisedLine.ReplaceAllString(unmarked, "")))))
	f.DrizzleHash = fmt.Sprintf("%x", sha256.Sum256(raw))
	parts := sections{keys: d.keysOf(f.GetName(), text)}
	if f.Statements, line, err = parts.split(text); err != nil || unmarked != text {
		return line, err
	}
	const otherwise = "; if it must run, add the first line `" + notUndo + "`"
	for _, s := range f.Statements {
		switch {
		case f.Doubt != nil:
		case doubtfulName && !parts.hasUp && takesBack(s):
			f.Doubt = f.problem(1, "by its name, this may be an undo script; if it is, let its name end with .down.sql"+otherwise)
		case parts.doubt > 0 && int(s.GetLine()) > parts.doubt && takesBack(s):
			f.Doubt = f.problem(parts.doubt, "an undo script may begin here; if it does, use the headings `-- Up` and `-- Down`"+otherwise)
		}
	}
	return 0, nil
}

func (f *File) problem(line int, message string) appfile.Problems {
	return appfile.Problems{{Place: appfile.Place{File: f.Path, Line: line, Column: 1}, Message: message}}
}
