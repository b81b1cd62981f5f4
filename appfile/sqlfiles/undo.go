package sqlfiles

import (
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Undo scripts lie beside their migrations, and would drop what those create. One that is certain
// is skipped. One that may be an ordinary migration is refused until its author says which it is.

const (
	undoWords = `(?:down|downgrade|undo|rollback|revert)`
	// notUndo is the comment that ends the doubt. It is no part of the checksum, because the file
	// may have run elsewhere.
	notUndo = "-- not an undo script"
)

var (
	notUndoLine = regexp.MustCompile(`(?im)^[ \t]*--[ \t]*not an undo script\.?[ \t]*(\n+|\z)`)
	// undoName matches the forms that tools have for undo scripts, and doName those for migrations.
	undoName = regexp.MustCompile(`(?i)(^|[./])` + undoWords + `[./]|^U\d[\d._]*__`)
	doName   = regexp.MustCompile(`(?i)[./](up|do|migration)\.|^V\d[\d._]*__`)
	// undoWord matches what is before such a word in a name, its separators, and what follows.
	undoWord = regexp.MustCompile(`(?i)^(?:(.*)([-_ ]))?` + undoWords + `([-_. ])(.*)$`)
)

// isUndo reports whether a file is an undo script by its name, or by that of its counterpart among
// the names.
func isUndo(name string, names []string) bool {
	m := undoWord.FindStringSubmatch(name)
	if m == nil || undoName.MatchString(name) {
		return undoName.MatchString(name)
	}
	counterparts := []string{strings.TrimLeft(m[1]+m[3]+m[4], "-_ ")}
	for _, word := range []string{"up", "upgrade", "do"} {
		counterparts = append(counterparts, m[1]+m[2]+word+m[3]+m[4])
	}
	onlyNumber := m[1] == digitsOf(name) && strings.EqualFold(m[4], "sql")
	return onlyNumber && sharesNumber(name, names) || slices.ContainsFunc(names, func(other string) bool {
		return slices.ContainsFunc(counterparts, func(c string) bool { return strings.EqualFold(c, other) })
	})
}

// mayBeUndo reports whether a name could be that of an undo script. 0012_revert_prices.sql is not,
// if it has a number of its own.
func mayBeUndo(name string, names []string) bool {
	m := undoWord.FindStringSubmatch(name)
	return m != nil && !doName.MatchString(name) &&
		(strings.EqualFold(m[4], "sql") || digitsOf(name) == "" || sharesNumber(name, names))
}

func sharesNumber(name string, names []string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return other != name && digitsOf(other) == digitsOf(name) })
}

// takesBack reports whether a statement is of the kind that undo scripts have.
func takesBack(s *pb.MigrationStatement) bool {
	effect := sqltext.EffectOf(s.GetText())
	return effect.Table != "" || slices.Equal(sqltext.Words(s.GetText(), 1), []string{"drop"})
}
