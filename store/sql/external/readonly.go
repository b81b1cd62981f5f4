package external

import (
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

const needsWrite = "changes need the permission " + capability.SQLWrite

// reading has the first words of the statements that run in a read-only transaction. Servers allow
// more there, such as LOCK, SET GLOBAL and COPY TO.
var reading = []string{"SELECT", "WITH", "VALUES", "TABLE", "SHOW", "EXPLAIN", "DESCRIBE", "DESC"}

// The statements that control a transaction or the session, and can't write. They run as they are.
var (
	postgresControl = regexp.MustCompile(`(?is)^(` +
		`(BEGIN|START|SAVEPOINT|RELEASE|SET|RESET)\b.*|` +
		`(COMMIT|END|ROLLBACK|ABORT)(\s+(WORK|TRANSACTION))?(\s+AND(\s+NO)?\s+CHAIN|\s+TO\b.*)?` +
		`)[\s;]*$`)

	// In MySQL, BEGIN and SET can contain other statements, and so can comments.
	mysqlControl = regexp.MustCompile(`(?i)^(` +
		`(BEGIN|COMMIT|ROLLBACK)(\s+WORK)?|` +
		`START\s+TRANSACTION([\s,]+(READ\s+ONLY|WITH\s+CONSISTENT\s+SNAPSHOT))*|` +
		`(SAVEPOINT|RELEASE\s+SAVEPOINT|ROLLBACK(\s+WORK)?\s+TO(\s+SAVEPOINT)?)\s+(\w+|` + "`\\w+`" + `)|` +
		`SET(\s+SESSION)?\s+TRANSACTION([\s,]+(READ\s+ONLY|ISOLATION\s+LEVEL\s+` +
		`(SERIALIZABLE|REPEATABLE\s+READ|READ\s+(UN)?COMMITTED)))+|` +
		`SET\s+NAMES\s+'?utf8\w*'?(\s+COLLATE\s+'?\w+'?)?|` +
		`SET(\s+SESSION)?\s+time_zone\s*=\s*'[\w/:+-]+'` +
		`)[\s;]*$`)
)

// classify returns the text to send for a read-only statement, and whether it is a control
// statement. It returns an error if the statement is neither that nor reads.
//
// The text begins with the word that was checked. Servers disagree with [capability.Keyword] about
// where some comments end, so they might see another word otherwise.
func classify(text string, control *regexp.Regexp) (checked string, isControl bool, err error) {
	word, rest := capability.Keyword(text)
	checked = word + rest
	switch {
	case slices.Contains(reading, word), word == "" && (rest == "" || strings.HasPrefix(rest, "(")):
		return checked, false, nil
	case control.MatchString(checked):
		return checked, true, nil
	}
	return "", false, capability.Errorf(capability.PermissionDenied, "the statement %.40q isn't read-only; %s", checked, needsWrite)
}
