package sqltext

import (
	"iter"
	"strconv"
	"strings"
)

// mostParameters is SQLite's limit for one statement.
const mostParameters = 32766

// NamedParameters yields each name such as $a or :2 once for each statement, with the position that
// SQLite gives it. It calls pause before each token, because a text can be long.
func NamedParameters(text string, pause func()) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		highest, seen := 0, map[string]bool{}
		for rest := text; rest != "" && highest < mostParameters; {
			pause()
			size := first(rest, "").size
			isName := strings.IndexByte("$:@", rest[0]) >= 0
			for isName && size < len(rest) && inWord(rest[size]) {
				size++
			}
			switch piece := rest[:size]; {
			case piece == ";" && highest > 0:
				highest, seen = 0, map[string]bool{}
			case piece == "?":
				highest++
			case piece[0] == '?':
				position, _ := strconv.Atoi(piece[1:]) // SQLite reports a mistake
				highest = max(highest, position)
			case isName && !seen[piece]:
				if highest, seen[piece] = highest+1, true; !yield(piece, highest) {
					return
				}
			}
			rest = rest[size:]
		}
	}
}
