package external

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// PostgreSQL doesn't list custom settings such as app.tenant, and doesn't tell which settings
// outlast the transaction. So the node looks for them in the text. Keeping guests apart never
// depends on that.
var (
	setCommand = regexp.MustCompile(`(?i)(?:^|;)\s*(?:RE)?SET\s+"?(\w+)`)
	setConfig  = regexp.MustCompile(`(?i)\bset_config"?\s*\(`)
)

// setsSession reports whether a text has a SET or RESET that outlasts the transaction.
func setsSession(text string) bool {
	word, rest := capability.Keyword(text)
	return slices.ContainsFunc(setCommand.FindAllStringSubmatch(word+rest, -1), func(match []string) bool {
		what := strings.ToLower(match[1])
		return what != "local" && what != "constraints" && !strings.HasPrefix(what, "transaction")
	})
}

// maxConfigured is the number of calls of set_config that are looked at in one statement.
const maxConfigured = 100

// configured returns the settings that a statement changes for the session with set_config, as far
// as its literals and arguments tell.
func configured(st capability.Statement) (names []string) {
	for _, at := range setConfig.FindAllStringIndex(st.Text, maxConfigured) {
		args := callArguments(st.Text[at[1]:])
		if len(args) != 3 {
			continue
		}
		name, local := constant(args[0], st), strings.ToLower(constant(args[2], st))
		if name != "" && !strings.HasPrefix(strings.ToLower(name), "transaction_") &&
			slices.Contains([]string{"false", "f", "off", "no", "0"}, local) {
			names = append(names, name)
		}
	}
	return names
}

// callArguments splits the text after an opening parenthesis into the arguments of a call.
func callArguments(text string) (args []string) {
	depth, start, quoted := 0, 0, false
	for at := range len(text) {
		switch c := text[at]; {
		case c == '\'':
			quoted = !quoted
		case quoted:
		case c == '(' || c == '[':
			depth++
		case depth > 0 && (c == ')' || c == ']'):
			depth--
		case depth == 0 && c == ',':
			args, start = append(args, text[start:at]), at+1
		case c == ')':
			return append(args, text[start:at])
		}
	}
	return nil
}

var plainValue = regexp.MustCompile(`(?i)^\s*(?:'([^']*)'|(false)|\$(\d+))(?:::\w+)?\s*$`)

// constant returns the value of an expression that is a string, false or a parameter, otherwise "".
func constant(expression string, st capability.Statement) string {
	match := plainValue.FindStringSubmatch(expression)
	if match == nil {
		return ""
	}
	n, _ := strconv.Atoi(match[3])
	for v := range st.Args.All() {
		if n--; n == 0 {
			return string(postgresArgument(v))
		}
	}
	return match[1] + match[2]
}

// setting returns the step that changes a setting for the session.
func setting(name, value string) step {
	return step{"SELECT pg_catalog.set_config($1, $2, false) IS NULL", []string{name, value}}
}
