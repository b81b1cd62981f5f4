package appfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// maxNesting limits how deeply defaults contain other variables.
const maxNesting = 8

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*`)
	// braced matches what is between ${ and }: a name, and perhaps an operator with its argument.
	braced = regexp.MustCompile(`(?s)^([A-Za-z_]\w*)(?:(:?)([-?])(.*))?$`)

	errVariable = errors.New("write variables as ${NAME}, ${NAME:-DEFAULT} or ${NAME:?MESSAGE}, and a dollar sign as $$")
	// errDollar doesn't name the variable, which is probably a part of a password.
	errDollar = errors.New("the word after $ is a variable that is not set; set it, or write $$ for a dollar sign")
)

// expand replaces variables as Compose does, but a variable that is not set is an error.
func expand(text string, lookup func(string) (string, bool), depth int) (string, error) {
	var out strings.Builder
	for out.Len() <= MaxBytes && depth <= maxNesting {
		before, rest, found := strings.Cut(text, "$")
		out.WriteString(before)
		reference := variableName.FindString(rest)
		switch {
		case !found:
			return out.String(), nil
		case reference != "":
			if _, set := lookup(reference); !set && reference != strings.ToUpper(reference) && out.Len() > 0 {
				return "", errDollar
			}
			text = rest[len(reference):]
		case strings.HasPrefix(rest, "{"):
			reference, text = cutBraces(rest)
		default:
			out.WriteByte('$')
			text = strings.TrimPrefix(rest, "$")
			continue
		}
		value, err := valueOf(reference, lookup, depth)
		if err != nil {
			return "", err
		}
		out.WriteString(value)
	}
	return "", errors.New("its variables are too large, or nested too deeply")
}

// cutBraces returns what is inside the braces at the start of a text, and what follows them. Both
// are empty if the braces are not closed.
func cutBraces(text string) (inside, after string) {
	open := 0
	for n, c := range text {
		switch c {
		case '{':
			open++
		case '}':
			if open--; open == 0 {
				return text[1:n], text[n+1:]
			}
		}
	}
	return "", ""
}

func valueOf(reference string, lookup func(string) (string, bool), depth int) (string, error) {
	m := braced.FindStringSubmatch(reference)
	if m == nil {
		return "", errVariable
	}
	name, emptyCounts, operator, argument := m[1], m[2] == "", m[3], m[4]
	switch value, set := lookup(name); {
	case !utf8.ValidString(value):
		return "", fmt.Errorf("the value of the variable %s is not UTF-8", name)
	case set && (value != "" || emptyCounts):
		return value, nil
	case operator == "-":
		return expand(argument, lookup, depth+1)
	case argument != "":
		return "", fmt.Errorf("the variable %s is not set: %s", name, argument)
	}
	return "", fmt.Errorf("the variable %s is not set; set it, give it a default with ${%[1]s:-VALUE}, "+
		"or write $$ for a dollar sign", name)
}
