package scaffold

import (
	"cmp"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

var templateAction = regexp.MustCompile(`\{\{.*?\}\}`)

// stringOrList is a list in YAML that may also be written as its only element.
type stringOrList []string

// UnmarshalYAML implements [yaml.Unmarshaler].
func (l *stringOrList) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		*l = []string{node.Value}
		return nil
	}
	return node.Decode((*[]string)(l))
}

// goReleaserScript returns the commands with which a configuration of GoReleaser compiles programs
// for Linux.
func goReleaserScript(root fs.FS, name string) (script string) {
	var config struct {
		Builds []struct {
			Builder, Dir, Main         string
			Goos, Flags, Tags, Ldflags stringOrList
		}
	}
	text, _ := fs.ReadFile(root, name) // GoReleaser reports mistakes
	_ = yaml.Unmarshal(text, &config)
	for _, b := range config.Builds {
		if cmp.Or(b.Builder, "go") != "go" || len(b.Goos) > 0 && !slices.Contains(b.Goos, "linux") {
			continue
		}
		args := slices.Concat([]string{"go", "build", "-C", cmp.Or(b.Dir, "."), "-tags", strings.Join(b.Tags, ",")}, []string(b.Flags))
		if len(b.Ldflags) > 0 {
			args = append(args, "-ldflags", strings.Join(b.Ldflags, " "))
		}
		args = append(args, cmp.Or(b.Main, "."))
		for n, arg := range args {
			args[n] = templateAction.ReplaceAllString(arg, dockerfile.Unknown)
		}
		script += shellLine(args) + "\n"
	}
	return script
}
