package conventions

import (
	"regexp"
	"strings"
	"testing"
)

// See docs/internals/words.md. Lower a limit when you rename such a type.
func TestVagueNamesDoNotSpread(t *testing.T) {
	limits := map[string]int{"keeper": 16, "gate": 6}
	declaration := regexp.MustCompile(`(?m)^type (?:\w*(Keeper|Gate)|(keeper|gate)) `)
	found := map[string][]string{}
	for _, file := range sourceFiles(t) {
		for _, m := range declaration.FindAllStringSubmatch(read(t, file), -1) {
			word := strings.ToLower(m[1] + m[2])
			found[word] = append(found[word], file)
		}
	}
	for word, limit := range limits {
		if files := found[word]; len(files) == 0 || len(files) > limit {
			t.Errorf("%d types are called %s, and the limit is %d; name the job instead: %v", len(files), word, limit, files)
		}
	}
}
