package dockerfile

import (
	"path"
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

// notForBuilds has the packages of npm that users have themselves, or that only start servers.
var notForBuilds = append(strings.Fields("corepack n node-gyp pm2"), PackageManagers...)

func toolsInstalledBy(c Command) (all []Tool) {
	words := operandsOf(c.Args, managerOptions+" -tags -ldflags")
	if len(words) < 3 || !Known(words...) {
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
		name, _, hasVersion := strings.Cut(pkg, "@")
		isNpm := isGlobal && slices.Contains(PackageManagers, words[0]) && !slices.Contains(notForBuilds, name)
		if isGo := words[0] == "go" && hasVersion; (isGo || isNpm) && strings.IndexAny(pkg, "./") != 0 {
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
