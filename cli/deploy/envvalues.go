package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

var (
	// ciphertext matches a value that dotenvx has encrypted.
	ciphertext = regexp.MustCompile(`^encrypted:B[A-Za-z0-9+/]+=*$`)
	// reference matches what a shell or dotenv-expand replaces. It captures the bracket and the name.
	reference = regexp.MustCompile(`\$([{(]?)([A-Za-z_]\w*)`)
	// usualName matches a word that is more likely a variable than the end of a password.
	usualName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]+$`)
)

// otherEscape matches a value in double quotes, up to an escape that Compose and godotenv replace,
// and dotenv doesn't.
const otherEscape = `[ \t]*"([^"\\]|\\[^"$\\t])*\\["$\\t]`

// Misread returns why the value that an env file gives a variable is probably not the one that its
// author means, or "". As a secret, such a value would be easy to guess. all has the variables of
// the file. The result never contains a value.
func Misread(text []byte, all map[string]string, variable string) string {
	value := all[variable]
	if ciphertext.MatchString(value) {
		return fmt.Sprintf("dotenvx has encrypted the value of %s; in place of the file's name, write "+
			"<(npx @dotenvx/dotenvx decrypt --stdout -f FILE)", variable)
	}
	if why := ambiguity(text, variable, value); why != "" {
		return why
	}
	for _, found := range reference.FindAllStringSubmatch(value, -1) {
		_, inFile := all[found[2]]
		if inFile {
			return fmt.Sprintf("the value of %s refers to another variable, but env files aren't expanded; write the whole value",
				variable)
		}
		if (found[1] != "" || usualName.MatchString(found[2])) && !isWritten(text, variable, `[ \t]*'`) {
			return fmt.Sprintf("the value of %s seems to refer to a variable, but env files aren't expanded; write the whole value, "+
				"or put it in single quotes if the $ is part of it", variable)
		}
	}
	return ""
}

// ambiguity returns why the usual readers of env files disagree about a value, or "".
func ambiguity(text []byte, variable, value string) string {
	startsWith := func(start string) bool { return isWritten(text, variable, `[ \t]*`+regexp.QuoteMeta(start)) }
	switch {
	case value == "" && isWritten(text, variable, "#"), value != "" && startsWith(value+"#"):
		return fmt.Sprintf("a # ends the value of %s; put the value in single quotes, or a space before the comment", variable)
	case strings.IndexAny(value, `"'`) == 0 && startsWith(value[:1]):
		return fmt.Sprintf("the quote before the value of %s isn't closed at its end; close it, or use the other kind", variable)
	case isWritten(text, variable, otherEscape):
		return fmt.Sprintf(`the value of %s has an escape other than \n and \r; write the characters themselves, in single quotes`,
			variable)
	}
	return ""
}

// isWritten reports whether the text after a variable's equals sign begins with a pattern.
func isWritten(text []byte, variable, start string) bool {
	matches, err := regexp.Match(`(?m)^\x{FEFF}?\s*(export\s+)?`+regexp.QuoteMeta(variable)+`\s*[=:]`+start, text)
	return err == nil && matches // the value may be too long for a pattern, or not be UTF-8
}

// readEnvFiles returns the variables of some files, and records the values that it may misread.
// Later files win.
func (a *Source) readEnvFiles(paths []string) (map[string]string, error) {
	all := map[string]string{}
	if a.misread == nil {
		a.misread = map[string]misreadValue{}
	}
	for _, path := range paths {
		text, err := textfile.Read(path)
		if err != nil {
			return nil, err
		}
		some, err := appfile.ParseEnv(path, text)
		if err != nil {
			return nil, err
		}
		for variable, value := range some {
			all[variable] = value
			delete(a.misread, variable)
			if why := Misread(text, some, variable); why != "" {
				problem := appfile.Problem{Place: appfile.Place{File: path}, Message: why}
				a.misread[variable] = misreadValue{value, problem, ambiguity(text, variable, value) != ""}
			}
		}
	}
	return all, nil
}

// misreadValue is a value of an env file for which [Misread] has a reason.
type misreadValue struct {
	value       string
	why         appfile.Problem
	isAmbiguous bool
}

// checkSyntax returns an error if a value is ambiguous. The app file or a build may use any.
func (a *Source) checkSyntax() error {
	for _, variable := range slices.Sorted(maps.Keys(a.misread)) {
		if m := a.misread[variable]; m.isAmbiguous {
			return appfile.Problems{m.why}
		}
	}
	return nil
}

// checkValues returns an error if a secret would get such a value.
func (a *Source) checkValues() error {
	var problems appfile.Problems
	for _, s := range a.secrets {
		if m, ok := a.misread[cmp.Or(s.inFile, s.variable)]; ok && m.value == s.value && (s.value != "" || s.emptied) {
			problems = append(problems, m.why)
		}
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}

// noteMisread names such values among variables that stay on this machine.
func (a *Source) noteMisread(variables map[string]string) {
	for _, variable := range slices.Sorted(maps.Keys(a.misread)) {
		if m := a.misread[variable]; variables[variable] == m.value {
			a.notef("%s", m.why)
		}
	}
}
