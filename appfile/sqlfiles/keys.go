package sqlfiles

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// enforcement represents a tool's handling of foreign keys. With enforced keys, REPLACE and DELETE
// of a row also delete or change the rows that refer to it.
type enforcement int

const (
	// undecided files run without foreign keys, which deletes no other rows. They fail if they
	// leave an orphan, because their author may have expected the keys.
	undecided enforcement = iota
	enforced
	ignored
)

// foreignKeys follows the foreign keys of a file's own tool from one statement to the next.
type foreignKeys struct {
	now enforcement
	// wrapped says that the tool runs the file in a transaction, where SQLite ignores the pragma.
	wrapped bool
	begun   bool // the file has begun a transaction of its own
	// suspended says that the file has turned them off, whether or not that works with its tool.
	suspended bool
	doubtful  bool // rows change without foreign keys, although the tool may enforce them
}

var (
	// keysLine matches the comment that overrides the tool's default.
	keysLine = regexp.MustCompile(`(?im)^[ \t]*--[ \t]*foreign keys:[ \t]*(on|off)[ \t]*$`)
	// advisedLine matches that comment as our messages spell it. It is no part of the checksum,
	// because the file may have run elsewhere. Other spellings may have been there when it ran.
	advisedLine = regexp.MustCompile(`(?m)^-- foreign keys: (on|off)(\n|\z)`)
	// noTransaction matches the comments with which goose, dbmate, sql-migrate and sqlx leave it out.
	noTransaction = regexp.MustCompile(
		`(?im)^\s*--\s*(\+goose\s+no transaction|migrate:up .*transaction:false|\+migrate\s+up .*notransaction|no-transaction)\b`)
	// ownTransaction matches the comments of the tools that begin one by default.
	ownTransaction = regexp.MustCompile(`(?im)^\s*--\s*(\+goose\s+|\+migrate\s+|migrate:)up\b`)
)

// keysOf returns the foreign keys of a directory's tool, as they are at the start of a file.
func (d Directory) keysOf(name, text string) foreignKeys {
	var k foreignKeys
	switch directory, base, _ := strings.Cut(name, "/"); {
	case d.D1, d.drizzle:
		k = foreignKeys{now: enforced, wrapped: true}
	case ownTransaction.MatchString(text):
		k = foreignKeys{now: ignored, wrapped: true}
	case base == "migration.sql": // Drizzle has a snapshot beside it, and Prisma doesn't
		k = foreignKeys{now: enforced, wrapped: d.contains(directory+"/snapshot.json", "{")}
	case base == "up.sql": // Diesel has the default of the SQLite that it is linked with
		k.wrapped = !d.contains(directory+"/metadata.toml", "false")
	case flywayName.MatchString(name):
		k.now = ignored
	case d.contains("../Cargo.toml", "sqlx"):
		k = foreignKeys{now: enforced, wrapped: true}
	case upName.MatchString(name):
		k = foreignKeys{now: ignored, wrapped: true}
	}
	k.wrapped = k.wrapped && !noTransaction.MatchString(text)
	if m := keysLine.FindStringSubmatch(text); m != nil {
		k.now = enforcementOf(strings.ToLower(m[1]))
	}
	return k
}

// enforcementOf reads the value of the pragma as SQLite does.
func enforcementOf(value string) enforcement {
	if n, err := strconv.ParseUint(value, 0, 64); err == nil && n != 0 || value == "on" || value == "yes" || value == "true" {
		return enforced
	}
	return ignored
}

// follow takes the next statement, and reports whether the cluster should run it. The cluster obeys
// the pragma also in a transaction.
func (k *foreignKeys) follow(statement string) bool {
	words := sqltext.Words(statement, len([]string{"PRAGMA", "main", ".", "foreign_keys", "=", "ON"}))
	if len(words) == 0 {
		return true
	}
	switch words[0] {
	case "begin", "commit", "end":
		k.begun = words[0] == "begin"
		k.wrapped = k.wrapped && k.begun // a file can end the tool's transaction
	case "insert", "replace", "update", "delete", "with":
		k.doubtful = k.doubtful || k.now == undecided || k.now == enforced && k.suspended
	case "pragma":
		at := slices.Index(words, "foreign_keys")
		if at < 0 || at+2 >= len(words) || words[at+1] != "=" && words[at+1] != "(" {
			return true
		}
		wanted := enforcementOf(words[at+2])
		if !k.wrapped && !k.begun {
			k.now = wanted
		}
		k.suspended = wanted == ignored
		return wanted == ignored || k.now == enforced
	}
	return true
}

// around adds the statements that give a file the foreign keys that it begins with. They have no
// line.
func (k *foreignKeys) around(statements []*pb.MigrationStatement, first enforcement) []*pb.MigrationStatement {
	if len(statements) > 0 && first != enforced {
		statements = slices.Insert(statements, 0, &pb.MigrationStatement{Text: capability.NoForeignKeys})
	}
	if k.doubtful {
		statements = append(statements, &pb.MigrationStatement{Text: capability.CheckForeignKeys})
	}
	return statements
}
