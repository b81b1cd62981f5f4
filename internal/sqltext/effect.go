package sqltext

import (
	"slices"
	"strings"
)

// Effect is what a statement of SQLite may do to rows that exist. Names are in lower case.
type Effect struct {
	// Table is the table whose rows it deletes or changes, or that it renames. It is empty for a
	// statement that only reads or adds.
	Table string
	// NewName is set if it only renames the table.
	NewName string
}

// EffectOf returns the effect of a statement, without that of triggers and foreign keys.
func EffectOf(text string) Effect {
	words := withoutWith(outerWords(text))
	take := func(these ...string) bool {
		found := len(words) >= len(these) && slices.Equal(words[:len(these)], these)
		if found {
			words = words[len(these):]
		}
		return found
	}
	table := func() (name string) {
		for more := true; more && len(words) > 0; more = take(".") {
			name, words = strings.Trim(words[0], "'\"`[]"), words[1:]
		}
		return name
	}
	switch {
	case take("update", "or"):
		table() // the kind of conflict
		return Effect{Table: table()}
	case take("update"), take("delete", "from"), take("drop", "table", "if", "exists"), take("drop", "table"),
		take("replace", "into"), take("insert", "or", "replace", "into"):
		return Effect{Table: table()}
	case take("insert") && slices.Contains(words, "update"):
		words = words[slices.Index(words, "into")+1:]
		return Effect{Table: table()}
	case take("alter", "table"):
		if name := table(); take("drop") {
			return Effect{Table: name}
		} else if take("rename", "to") {
			return Effect{Table: name, NewName: table()}
		}
	}
	return Effect{}
}

// OnlySelects reports whether each statement in a script for SQLite is a SELECT.
func OnlySelects(script string) bool {
	return !slices.ContainsFunc(Split("sqlite", script), func(s Statement) bool {
		return slices.Index(withoutWith(outerWords(s.Text)), "select") != 0
	})
}

// withoutWith skips the common table expressions in the outer words of a statement.
func withoutWith(words []string) []string {
	if len(words) == 0 || words[0] != "with" {
		return words
	}
	verb := func(word string) bool {
		return slices.Contains([]string{"select", "insert", "replace", "update", "delete"}, word)
	}
	return words[max(slices.IndexFunc(words, verb), 0):]
}

// outerWords returns the tokens outside of parentheses, in lower case and with their quotes.
func outerWords(text string) (words []string) {
	for depth := 0; text != ""; {
		t := first(text, "")
		piece := text[:t.size]
		switch text = text[t.size:]; {
		case piece == "(":
			depth++
		case piece == ")":
			depth--
		case depth == 0 && t.kind != space:
			words = append(words, strings.ToLower(piece))
		}
	}
	return words
}
