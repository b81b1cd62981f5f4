package upload

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// ignoreFile lists the files of a site that are left out, in the format of .gitignore.
const ignoreFile = ".assetsignore"

// PackAssets packs the static files of a Workers app with their rules. It leaves out the private
// files.
func PackAssets(c *client.Client, dir string, routing fact.AssetRouting, private []string) (*File, error) {
	rules, err := json.Marshal(routing)
	if err != nil {
		return nil, fmt.Errorf("encode the rules of %s: %w", dir, err)
	}
	extra := &files.Extra{Name: static.RoutingFile, Content: rules}
	return site{dir: dir, private: private, rules: "/_worker.js", extra: extra}.pack(c) // frameworks put the script there
}

// readIgnored returns the rules of a site's ignoreFile, followed by more.
func readIgnored(dir, more string) (ignoreRules, error) {
	path := filepath.Join(dir, ignoreFile)
	text, err := textfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) { // packing reports that
		return nil, err
	}
	return parseIgnored(path, string(text)+"\n"+more+"\n!/_headers\n!/_redirects")
}

// ignoreRules are the lines of a file in the format of .gitignore.
type ignoreRules []ignoreRule

type ignoreRule struct {
	paths            *regexp.Regexp
	keeps, onlyOfDir bool
	text             string // the pattern as it was written
}

// ignorePart matches a wildcard or one character.
var ignorePart = regexp.MustCompile(`^\*\*/|/\*\*/|/\*\*$|\\.|\[[!^]?.[^\]]*\]|.`)

func parseIgnored(name, text string) (all ignoreRules, err error) {
	for n, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		var rule ignoreRule
		line, rule.keeps = strings.CutPrefix(line, "!")
		rule.text = line
		if line, rule.onlyOfDir = strings.CutSuffix(line, "/"); !strings.Contains(line, "/") {
			line = "**/" + line
		}
		expression := ignorePart.ReplaceAllStringFunc(strings.TrimPrefix(line, "/"), ignoreExpression)
		if rule.paths, err = regexp.Compile("(?s)^" + expression + "$"); err != nil {
			return nil, fmt.Errorf("%s:%d: the pattern is invalid; [ and ] enclose characters, such as [a-z]", name, n+1)
		}
		all = append(all, rule)
	}
	return all, nil
}

func ignoreExpression(part string) string {
	wildcards := map[string]string{"**/": "(?:.*/)?", "/**/": "/(?:.*/)?", "/**": "/.+", "*": "[^/]*", "?": "[^/]"}
	switch {
	case wildcards[part] != "":
		return wildcards[part]
	case len(part) > 3 && (strings.HasPrefix(part, "[!") || strings.HasPrefix(part, "[^")):
		return "[^/" + regexp.QuoteMeta(part[2:len(part)-1]) + "]"
	case len(part) > 2 && part[0] == '[':
		return "[" + regexp.QuoteMeta(part[1:len(part)-1]) + "]"
	case len(part) > 1 && part[0] == '\\':
		part = part[1:]
	}
	return regexp.QuoteMeta(part)
}

// match reports whether a file or directory is left out. The last rule for it decides.
func (all ignoreRules) match(name string, isDir bool) bool {
	for _, rule := range slices.Backward(all) {
		if (isDir || !rule.onlyOfDir) && rule.paths.MatchString(name) {
			return !rule.keeps
		}
	}
	return false
}

// publishes reports whether an exception spells out the path of a file. A pattern doesn't count,
// because it may be older than the file.
func (all ignoreRules) publishes(name string) bool {
	return slices.ContainsFunc(all, func(rule ignoreRule) bool { return rule.keeps && strings.TrimPrefix(rule.text, "/") == name })
}
