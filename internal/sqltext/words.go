package sqltext

import "strings"

// Words returns the beginning of SQLite's first statement in a text: at most count words, values
// and symbols, in lower case and without their quotes.
func Words(text string, count int) (words []string) {
	for text != "" && len(words) < count {
		t := first(text, "")
		piece := text[:t.size]
		switch text = text[t.size:]; {
		case piece == ";" && len(words) > 0:
			return words
		case t.kind != space && piece != ";":
			words = append(words, strings.ToLower(strings.Trim(piece, "\uFEFF'\"`[]")))
		}
	}
	return words
}

// Identifier returns the name of a table or a column in quotes, for SQLite.
func Identifier(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
