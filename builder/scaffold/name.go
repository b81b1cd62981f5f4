package scaffold

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// maxName is the length of the longest name of an app.
const maxName = 31

var (
	accents    = regexp.MustCompile(`\p{Mn}`)
	separators = regexp.MustCompile(`[^a-z0-9_]+`)
)

// appName returns a valid name for the app in a directory with any name. If letters or digits get
// lost, the name ends with a hash: two apps with one name would replace each other in a cluster.
func appName(directory string) string {
	plain := accents.ReplaceAllString(cases.Fold().String(norm.NFKD.String(directory)), "")
	name := strings.Trim(separators.ReplaceAllString(plain, "-"), "-_")
	lost := strings.ContainsFunc(plain, func(r rune) bool { return r > unicode.MaxASCII && unicode.In(r, unicode.L, unicode.N) })
	if name != "" && len(name) <= maxName && !lost {
		return name
	}
	sum := sha256.Sum256([]byte(plain))
	hash := fmt.Sprintf("-%x", sum[:3])
	if name == "" {
		return "app" + hash
	}
	return strings.TrimRight(name[:min(len(name), maxName-len(hash))], "-_") + hash
}

// newID returns the id of a new project. Directories such as server give many apps the same name.
func newID() string { return strings.ToLower(rand.Text()[:12]) }
