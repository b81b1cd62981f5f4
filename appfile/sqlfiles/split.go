package sqlfiles

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxBytes limits the statements of a migration, which are sent in one call.
const maxBytes = 3 << 20

// directive matches the comments with which goose, dbmate and sql-migrate structure a file.
var directive = regexp.MustCompile(`(?i)^\s*--\s*(?:\+goose\s+|\+migrate\s+|migrate:)(up|down|statementend|envsub\s+on)\b`)

// drizzleBreak ends a statement in Drizzle's files. To SQL, it is a comment.
const drizzleBreak = "--> statement-breakpoint"

// heading matches the comments with which people and smaller tools do that, such as "-- Down",
// "-- == UP ==", "-- !Downs" or "-- Down migration: users".
var heading = regexp.MustCompile(`(?i)^\s*--\W*(up|upgrade|` + undoWords + `)s?(?:\s+(?:migration|script))?(?:\W*$|\s*[:(]|\s+-)`)

// sections holds what the comments of a file have said about its parts.
type sections struct {
	directed bool // it has a directive, so its headings are only comments
	hasUp    bool
	doubt    int // the line of the first heading that may begin an undo script, or 0
	keys     foreignKeys
}

// word returns "up", "down" or another directive if a line has that meaning.
func (p *sections) word(line string, lines *sqltext.Splitter, afterStatements bool) string {
	if m := directive.FindStringSubmatch(line); m != nil {
		p.directed, p.hasUp, p.doubt = true, true, 0
		return strings.ToLower(m[1])
	}
	m := heading.FindStringSubmatch(line)
	if m == nil || p.directed || lines.Pending() {
		return ""
	}
	switch word := strings.TrimSuffix(strings.ToLower(m[1]), "grade"); {
	case word == "up":
		p.hasUp = true
		return word
	case word == "down" && p.hasUp && afterStatements:
		return word
	case p.doubt == 0 && (afterStatements || word == "down"): // a file often begins with advice about its rollback
		p.doubt = lines.Lines() + 1
	}
	return ""
}

// split returns the statements that a file applies. With an error, it returns the line of the
// mistake.
func (p *sections) split(text string) (all []*pb.MigrationStatement, line int, err error) {
	var lines sqltext.Splitter
	var found []sqltext.Statement
	up := true
	for one := range strings.SplitSeq(text, "\n") {
		switch word := p.word(one, &lines, len(found) > 0); {
		case strings.HasPrefix(word, "envsub") && up:
			return nil, lines.Lines() + 1, errors.New("migrations have no variables; run goose in a component with release-step: true")
		case word != "":
			found, up = append(found, lines.Rest()...), word == "up" || up && word != "down"
			lines.Skip()
		case !up:
			lines.Skip()
		default:
			if found = append(found, lines.Add(one)...); strings.HasSuffix(strings.TrimSpace(one), drizzleBreak) {
				found = append(found, lines.Rest()...)
			}
		}
	}
	size, first := 0, p.keys.now
	for _, s := range append(found, lines.Rest()...) {
		switch word, _ := capability.Keyword(s.Text); {
		case !p.keys.follow(s.Text):
			continue
		case word == "BEGIN", word == "COMMIT", word == "END": // the whole file is one transaction
			continue
		case word == "VACUUM", capability.EndsTransaction(s.Text):
			return nil, s.Line, fmt.Errorf("a migration is one transaction, so it can't have %s; run that with `wasmatrix sql`", word)
		}
		if size += len(s.Text) + 16; size > maxBytes {
			return nil, s.Line, fmt.Errorf("the migration is larger than %dMiB; split it, or load the data with `wasmatrix sql`",
				maxBytes>>20)
		}
		all = append(all, &pb.MigrationStatement{Text: s.Text, Line: uint32(s.Line)})
	}
	return p.keys.around(all, first), 0, nil
}
