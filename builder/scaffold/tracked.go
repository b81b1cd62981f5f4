package scaffold

import (
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
)

// shipTrackedDatabases takes the SQLite files that Git tracks out of the data. They are a part of
// the program, such as a template that it copies at its first start. With migrations, they
// stay data, because a shipped file would take the place of the migrated database.
func (p *project) shipTrackedDatabases() {
	if p.migrations != "" {
		return
	}
	var all []string
	for _, name := range p.Data {
		p.holds(name, func(file string) bool {
			if isSQLite(p.local(file)) {
				all = append(all, file)
			}
			return false
		})
	}
	tracked := projectfiles.Tracked(p.dir, all)
	for _, name := range tracked {
		isIgnored := slices.ContainsFunc(p.ignored, func(rule string) bool {
			matches, _ := path.Match(rule, name) // a wrong pattern matches nothing
			return matches || isBelow("/"+strings.TrimSuffix(rule, "/*"), "/"+name)
		})
		if isIgnored {
			p.ignore("!" + literalPattern(name))
		}
		isMounted := slices.ContainsFunc(p.files, func(mount string) bool {
			source, _, _ := strings.Cut(mount, ":")
			return isBelow(path.Join("/", source), "/"+name)
		})
		switch mount := name + ":" + p.guestDir + "/" + name; {
		case p.serverDir != "": // Git doesn't track the build's copy
			p.serverFiles = appendNew(p.serverFiles, mount)
		case p.deployed != "": // the deploy finds it in the project
		case isMounted && isIgnored, !isMounted && p.Dockerfile == "": // a directory with data isn't mounted
			p.files = appendNew(p.files, mount)
		}
	}
	if len(tracked) > 0 {
		isData := func(file string) bool { return !slices.Contains(tracked, file) && path.Base(file)[0] != '.' }
		p.Data = slices.DeleteFunc(p.Data, func(name string) bool {
			return slices.Contains(tracked, name) || path.Base(name)[0] != '.' && !p.holds(name, isData)
		})
	}
}
