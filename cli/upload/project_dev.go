package upload

import (
	"encoding/json"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

var (
	packageManifest = regexp.MustCompile(`(^|/)node_modules/(@[^/]+/)?[^/]+/package\.json$`)
	// largeBinary matches the compilers that Next.js installs for its builds, and the libraries of
	// sharp. Each has 15 to 150 MB, and can't run on a node.
	largeBinary = regexp.MustCompile(`node_modules/(@(next/swc|swc/core)-(linux|darwin|win32)|@img/sharp)-[^/]*$`)
)

// dependencies has the fields of a package.json that name other packages.
type dependencies struct {
	Dependencies, OptionalDependencies, PeerDependencies, DevDependencies map[string]any
}

// omitDevelopment removes the packages that only devDependencies lead to. Packages that nothing
// names stay, such as a generated client, and so does the package of the module.
func (p *project) omitDevelopment() {
	needed, tools := map[string]bool{}, map[string]bool{}
	for dir := path.Dir(p.entry); dir != "."; dir = path.Dir(dir) {
		p.reach(dir, needed)
	}
	for _, f := range p.own {
		if dir := path.Dir(f.name); path.Base(f.name) == "package.json" {
			p.reach(dir, needed)
			p.reachAll(dir, p.dependenciesOf(dir).DevDependencies, tools)
		}
	}
	for _, f := range p.packages {
		if dir := path.Dir(f.name); packageManifest.MatchString(f.name) && !tools[dir] {
			p.reach(dir, needed)
		}
	}
	p.packages = slices.DeleteFunc(p.packages, func(f projectFile) bool {
		for name := f.name; name != "."; name = path.Dir(name) {
			if largeBinary.MatchString(name) {
				return true
			}
			if needed[name] || tools[name] { // the innermost package decides
				return !needed[name]
			}
		}
		return false
	})
}

// reach adds the directory of a package to a set, with those of all packages that it needs.
func (p *project) reach(dir string, reached map[string]bool) {
	if reached[dir] {
		return
	}
	reached[dir] = true
	named := p.dependenciesOf(dir)
	p.reachAll(dir, named.Dependencies, reached)
	p.reachAll(dir, named.OptionalDependencies, reached)
	p.reachAll(dir, named.PeerDependencies, reached)
}

func (p *project) reachAll(from string, names map[string]any, reached map[string]bool) {
	for name := range names {
		if dir := p.installed(from, name); dir != "" {
			p.reach(dir, reached)
		}
	}
}

func (p *project) dependenciesOf(dir string) (named dependencies) {
	text, _ := textfile.Read(p.local(path.Join(dir, "package.json"))) // a directory may have none
	_ = json.Unmarshal(text, &named)                                  // the package manager reports mistakes
	return named
}

// installed returns the directory in which the package in dir finds another one. It returns "" if
// the project lacks that package.
func (p *project) installed(dir, name string) string {
	found, err := realPath(p.local(path.Join(dir, "node_modules", name)))
	switch {
	case err != nil && dir != ".":
		return p.installed(path.Dir(dir), name)
	case err != nil, !filepath.IsLocal(p.relative(found)):
		return ""
	}
	return p.relative(found)
}
