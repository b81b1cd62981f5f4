package dockerfile

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/module"
)

// Tool is a package that an image installs globally, for the sake of its programs.
type Tool struct {
	// Package may end with @VERSION.
	Package string
	IsGo    bool // or else from npm
}

var (
	// packageName matches no path, and no URL, which may have a token.
	packageName = regexp.MustCompile(`^[\w@][\w@./~^+-]*$`)
	// notForBuilds matches the tools that users have themselves, and those for servers and checks.
	notForBuilds = regexp.MustCompile(`(^|/)(npm|pnpm|yarn|bun|corepack|n|node-gyp|pm2|forever|nodemon|(http-)?server?|playwright|` +
		`air|dlv|[\w-]*lint|goose|migrate)(@|$)`)
)

func toolsInstalledBy(c Command) (all []Tool) {
	words := operandsOf(c.Args, managerOptions+" -ldflags")
	if len(words) < 3 || slices.Contains(c.Args, "-tags") {
		return nil
	}
	isGlobal := slices.Contains(c.Args, "-g") || slices.Contains(c.Args, "--global")
	if words[1] == "global" {
		words, isGlobal = slices.Delete(words, 1, 2), true
	}
	if !slices.Contains([]string{"install", "i", "add"}, words[1]) {
		return nil
	}
	for _, pkg := range words[2:] {
		isGo, isNpm := words[0] == "go" && strings.Contains(pkg, "@"), isGlobal && slices.Contains(PackageManagers, words[0])
		if (isGo || isNpm) && packageName.MatchString(pkg) && !notForBuilds.MatchString(pkg) {
			all = append(all, Tool{pkg, isGo})
		}
	}
	return all
}

// has reports whether a tool's name suggests a program, as less does for lessc.
func (t Tool) has(program string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(t.Package, "@"), "@")
	if t.IsGo {
		name, _, _ = module.SplitPathVersion(strings.TrimSuffix(name, "/..."))
		return path.Base(name) == program
	}
	name = strings.TrimSuffix(strings.TrimSuffix(name, "-cli"), "/cli")
	return name == program || name+"c" == program
}

// toolsFor returns the tools that a command may start. Scripts and plugins may need any of npm's.
func (s *stage) toolsFor(c Command) []Tool {
	name := path.Base(c.Args[0])
	generates := name == "go" && slices.Contains(c.Args, "generate")
	return slices.DeleteFunc(slices.Clone(s.tools), func(t Tool) bool {
		return !generates && (t.IsGo && !t.has(name) || !t.IsGo && name == "go")
	})
}

// InstallsToolOfBuild reports whether a step installs a tool that a step of the kind [Builds] has.
func (i *Image) InstallsToolOfBuild(step Step) bool {
	return slices.ContainsFunc(toolsInstalledBy(step.Command), func(t Tool) bool {
		return slices.ContainsFunc(i.Steps, func(s Step) bool { return s.Kind == Builds && slices.Contains(s.Tools, t) })
	})
}
