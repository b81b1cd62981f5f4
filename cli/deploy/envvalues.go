package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/wasmatrix/wasmatrix/appfile"
)

var (
	// ciphertext matches a value that dotenvx has encrypted.
	ciphertext = regexp.MustCompile(`^encrypted:B[A-Za-z0-9+/]+=*$`)
	// reference matches what a shell or dotenv-expand replaces. It captures the bracket and the name.
	reference = regexp.MustCompile(`\$([{(]?)([A-Za-z_]\w*)`)
	// usualName matches a word that is more likely a variable than the end of a password.
	usualName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]+$`)
)

// Misread returns why the value that an env file gives a variable is probably not the one that its
// author means, or "". As a secret, such a value would be easy to guess. all has the variables of
// the file. The result never contains a value.
func Misread(text []byte, all map[string]string, variable string) string {
	value := all[variable]
	writtenAs := func(start string) bool {
		matches, err := regexp.Match(`(?m)^\x{FEFF}?\s*(export\s+)?`+regexp.QuoteMeta(variable)+`\s*[=:]`+start, text)
		return err == nil && matches // the value may be too long for a pattern, or not be UTF-8
	}
	if ciphertext.MatchString(value) {
		return fmt.Sprintf("dotenvx has encrypted the value of %s; in place of the file's name, write "+
			"<(npx @dotenvx/dotenvx decrypt --stdout -f FILE)", variable)
	}
	if value == "" && writtenAs("#") || value != "" && writtenAs(`[ \t]*`+regexp.QuoteMeta(value)+"#") {
		return fmt.Sprintf("a # ends the value of %s; put the value in single quotes, or a space before the comment", variable)
	}
	for _, found := range reference.FindAllStringSubmatch(value, -1) {
		_, inFile := all[found[2]]
		if inFile {
			return fmt.Sprintf("the value of %s refers to another variable, but env files aren't expanded; write the whole value",
				variable)
		}
		if (found[1] != "" || usualName.MatchString(found[2])) && !writtenAs(`[ \t]*'`) {
			return fmt.Sprintf("the value of %s seems to refer to a variable, but env files aren't expanded; write the whole value, "+
				"or put it in single quotes if the $ is part of it", variable)
		}
	}
	return ""
}

// checked returns a parser that also records the values that it may misread.
func (a *Source) checked(parse envParser) envParser {
	return func(name string, text []byte) (map[string]string, error) {
		all, err := parse(name, text)
		if a.misread == nil {
			a.misread = map[string]misreadValue{}
		}
		for variable, value := range all {
			delete(a.misread, variable) // a later file wins
			if why := Misread(text, all, variable); why != "" {
				a.misread[variable] = misreadValue{value, appfile.Problem{Place: appfile.Place{File: name}, Message: why}}
			}
		}
		return all, err
	}
}

// misreadValue is a value of an env file for which [Misread] has a reason.
type misreadValue struct {
	value string
	why   appfile.Problem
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
