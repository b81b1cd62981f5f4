package conventions

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// TestLinksInDocsWork checks that linked files exist; this test checks the headings within them.
func TestLinksLeadToHeadings(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^):\s]*\.md)?#([^)\s]+)\)`)
	files := documents(t)
	anchors := map[string][]string{}
	links := 0
	for _, file := range files {
		for _, m := range link.FindAllStringSubmatch(withoutCode(read(t, file)), -1) {
			links++
			target := file
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(file), m[1])
			}
			if anchors[target] == nil {
				anchors[target] = anchorsOf(read(t, target))
			}
			if !slices.Contains(anchors[target], m[2]) {
				t.Errorf("%s links to %s#%s, but that page has no such heading", file, m[1], m[2])
			}
		}
	}
	if links < 30 {
		t.Errorf("only %d links to headings found: does this test still recognize them?", links)
	}
}

func TestAnchorsFollowGitHub(t *testing.T) {
	page := "# Ports & `--bind`\n```\n# a comment\n```\n" +
		"## What's new: 1.2\n## See [the docs](x.md)\n## What's new: 1.2\n### raft_log\n"
	want := []string{"ports----bind", "whats-new-12", "see-the-docs", "whats-new-12-1", "raft_log"}
	if got := anchorsOf(page); !slices.Equal(got, want) {
		t.Errorf("anchors are %q, want %q", got, want)
	}
}

// anchorsOf returns the anchors that GitHub derives from the headings of a page. It numbers
// repeated ones.
func anchorsOf(page string) []string {
	heading := regexp.MustCompile(`^#{1,6} +(.*?)[ #]*$`)
	linkText := regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	seen := map[string]int{}
	anchors := []string{}
	for line := range strings.SplitSeq(withoutCode(page), "\n") {
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		slug := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, linkText.ReplaceAllString(m[1], "$1"))
		anchor := slug
		if n := seen[slug]; n > 0 {
			anchor = fmt.Sprintf("%s-%d", slug, n)
		}
		seen[slug]++
		anchors = append(anchors, anchor)
	}
	return anchors
}

// withoutCode returns a page without its code blocks, in which "#" begins a comment.
func withoutCode(page string) string {
	var text []string
	code := false
	for line := range strings.SplitSeq(page, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			code = !code
		} else if !code {
			text = append(text, line)
		}
	}
	return strings.Join(text, "\n")
}
