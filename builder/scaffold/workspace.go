package scaffold

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// outsidePackage returns a dependency that is installed outside of the project, or "".
func (n *nodeProject) outsidePackage() string {
	top, err := filepath.EvalSymlinks(n.dir)
	if err != nil {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(n.manifest.Dependencies)) {
		for dir, below := top, ""; dir != below; dir, below = filepath.Dir(dir), dir {
			installed, err := filepath.EvalSymlinks(filepath.Join(dir, "node_modules", name))
			if err != nil {
				continue
			}
			if !strings.HasPrefix(installed, top+string(filepath.Separator)) {
				return name
			}
			break
		}
	}
	return ""
}

// findWorkspace returns the path to the top of the workspace in which the project's packages are
// installed, or "".
func (n *nodeProject) findWorkspace() string {
	if n.outsidePackage() == "" {
		return ""
	}
	return n.enclosingWorkspace()
}

// enclosingWorkspace returns the path to the top of the workspace that lists the project, or "".
func (n *nodeProject) enclosingWorkspace() string {
	for top := ".."; n.local(top) != n.local(path.Join(top, "..")); top += "/.." {
		member := n.memberOf(top)[1:]
		if slices.ContainsFunc(n.patternsOf(top), func(pattern string) bool {
			above, _, deep := strings.Cut(path.Clean(pattern), "**")
			matches, _ := path.Match(path.Clean(pattern), member) // an invalid pattern matches nothing
			return matches || deep && strings.HasPrefix(member, above)
		}) {
			return top
		}
	}
	return ""
}

// memberOf returns the path of the project below a directory, with a leading slash.
func (n *nodeProject) memberOf(top string) string {
	return path.Join("/", filepath.ToSlash(strings.TrimPrefix(n.dir, n.local(top))))
}

// patternsOf returns the patterns for the members of a workspace, or nil for other directories.
func (n *nodeProject) patternsOf(top string) []string {
	var npm struct{ Workspaces []string }
	var yarn struct{ Workspaces struct{ Packages []string } }
	var pnpm struct{ Packages []string }
	text, _ := os.ReadFile(n.local(top + "/pnpm-workspace.yaml"))
	// Most directories lack these files, and the package manager reports their mistakes.
	_, _, _ = n.readJSON(top+"/package.json", &npm), n.readJSON(top+"/package.json", &yarn), yaml.Unmarshal(text, &pnpm)
	return slices.Concat(npm.Workspaces, yarn.Workspaces.Packages, pnpm.Packages)
}

// installed returns the directory of a package. Workspaces have most of them at their top.
func (n *nodeProject) installed(name string) string {
	own, shared := path.Join(n.pkg, "node_modules", name), path.Join(n.workspace, "node_modules", name)
	if !n.has(own) && n.has(shared) {
		return shared
	}
	return own
}

// joinWorkspace deploys the whole workspace, and starts the process in the project's own directory.
func (n *nodeProject) joinWorkspace() {
	member := n.memberOf(n.workspace)
	n.deployed, n.guestDir = n.workspace, projectDir+member
	if n.serverDir != "" { // such a build repeats the layout of the workspace
		n.server.module = n.serverDir + member + strings.TrimPrefix(n.server.module, n.serverDir)
	}
	l := layout{home: projectDir, guestHome: n.guestDir}
	for _, one := range n.programs() {
		l.apply(one)
	}
	for _, paths := range [][]string{n.mkdir, n.files, n.serverFiles} {
		for i := range paths {
			paths[i] = l.move(paths[i])
		}
	}
	n.database = l.move(n.database)
	n.leaveOutOtherApps()
	n.noteOtherDirectories()
}

// noteOtherDirectories names what the workspace has besides its members. It may be private.
func (n *nodeProject) noteOtherDirectories() {
	entries, _ := os.ReadDir(n.local(n.workspace)) // the deploy reports that
	var others []string
	patterns := n.patternsOf(n.workspace)
	for _, entry := range entries {
		name := entry.Name()
		hasMembers := slices.ContainsFunc(patterns, func(pattern string) bool { return isBelow(name, path.Clean(pattern)) })
		if entry.IsDir() && name[0] != '.' && name != "node_modules" && !hasMembers && !isBelow("/"+name, n.memberOf(n.workspace)) {
			others = append(others, path.Join(n.workspace, name))
		}
	}
	if len(others) > 0 && n.serverDir == "" {
		n.notef("the whole workspace is deployed, also %.200s; list in %s what the app doesn't need",
			strings.Join(others, ", "), ignoreFile)
	}
}

// leaveOutOtherApps ignores the members that can be started and that no member depends on. It keeps
// the builds of libraries, which .dockerignore usually lists.
func (n *nodeProject) leaveOutOtherApps() {
	members, needed := map[string]manifest{}, map[string]bool{}
	for _, pattern := range []string{"*/package.json", "*/*/package.json"} {
		names, _ := fs.Glob(os.DirFS(n.local(n.workspace)), pattern) // the patterns are valid
		for _, name := range names {
			var m manifest
			if !strings.Contains(name, "node_modules/") && n.readJSON(path.Join(n.workspace, name), &m) == nil {
				members[path.Join(n.workspace, path.Dir(name))] = m
			}
			for dependency := range m.Dependencies {
				needed[dependency] = true
			}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(members)) {
		own, other := filepath.ToSlash(n.dir), filepath.ToSlash(n.local(dir))
		switch m := members[dir]; {
		case isBelow(other, own), isBelow(own, other):
		case !needed[m.Name] && !n.uses(m.Name) && m.Scripts["start"]+m.Scripts["dev"] != "":
			n.ignore(literalPattern(dir))
		case m.Scripts["build"] != "":
			if n.uses(m.Name) {
				n.notef("build %s before each deploy", m.Name)
			}
			if n.has(n.workspace + "/.dockerignore") {
				n.ignore("!" + literalPattern(dir) + "/dist")
			}
		}
	}
}

// useBundle suits a project whose packages are installed elsewhere, outside of any workspace.
func (n *nodeProject) useBundle(outside string) {
	n.notef("%s is installed outside of this directory, so the app is deployed as a bundle: "+
		"list the files that the app reads in `files`", outside)
	if n.server.env["NODE_OPTIONS"] != "" {
		n.notef("a bundle ignores NODE_OPTIONS: import the modules that it preloads in %s", n.server.module)
	}
	n.guestDir, n.deployed, n.ignored = "", "", nil
	for _, one := range n.programs() {
		one.dir = "/"
	}
	for i, dir := range n.mkdir {
		if below, ok := strings.CutPrefix(dir, projectDir+"/"); ok {
			n.mkdir[i] = "/" + below
		}
	}
	for _, parent := range slices.Compact([]string{".", path.Dir(n.server.module)}) {
		for _, name := range readDirectories {
			if info, err := os.Stat(n.local(path.Join(parent, name))); err == nil && info.IsDir() {
				n.files = append(n.files, path.Join(parent, name)+":"+path.Join("/", parent, name))
			}
		}
	}
}
