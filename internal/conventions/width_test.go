//go:build all

package conventions

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	maxCodeLine    = 130
	maxCommentLine = 100
)

// `make lint` runs this test. A long line is no reason for `make test` to fail.
func TestGoLinesFitTheScreen(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
			path := filepath.Join(p.Dir, name)
			content := readAbsolute(t, path)
			if isGenerated(content) {
				continue
			}
			number := 0
			for line := range strings.Lines(content) {
				number++
				limit := maxCodeLine
				if strings.HasPrefix(strings.TrimSpace(line), "// ") {
					limit = maxCommentLine
				}
				if width := len([]rune(line)) - 1; width > limit && !strings.Contains(line, "://") {
					t.Errorf("%s:%d has %d columns; the limit is %d", path, number, width, limit)
				}
			}
		}
	}
}
