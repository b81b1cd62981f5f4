package deploy

import (
	"context"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// project holds the marks that tell the source of an app from another one with the same name. A
// release records them as lines of the form "KIND VALUE".
type project map[string]string

// The kinds of marks.
const (
	markID         = "id"         // from the app file
	markImage      = "image"      // a Spin app in a registry, without its tag
	markRepository = "repository" // the remote origin, and the path within the repository
	markCommit     = "commit"     // the repository's first commit, and that path
	markDirectory  = "directory"  // the absolute path
)

// markKinds lists the most telling kind first.
var markKinds = []string{markID, markImage, markRepository, markCommit, markDirectory}

// project returns the marks of an app's source.
func (a *Source) project(ctx context.Context) project {
	if a.image != nil {
		return project{markImage: path.Join(a.image.Registry, a.image.Repository)}
	}
	dir := a.dir
	if a.worker != nil {
		dir = a.worker.project
	}
	git := func(args ...string) string {
		cmd := exec.CommandContext(ctx, "git", args...) //nolint:gosec // the arguments are below
		cmd.Dir = dir
		out, _ := cmd.Output() // there may be no repository
		return strings.TrimSpace(string(out))
	}
	p := project{markID: a.ID, markDirectory: realPath(dir)}
	within := git("rev-parse", "--show-prefix")
	if remote := git("config", "--get", "remote.origin.url"); remote != "" && !localRemote.MatchString(remote) {
		p[markRepository] = path.Join(repositoryOf(remote), within)
	}
	if first := git("rev-list", "--first-parent", "--max-parents=0", "HEAD"); first != "" {
		p[markCommit] = path.Join(first, within)
	}
	return parseProject(p.record()) // as the next deploy will read it
}

// realPath returns the absolute path of a directory that exists, without symbolic links.
func realPath(dir string) string {
	absolute, _ := filepath.Abs(dir) // the app file was read there
	if resolved, err := filepath.EvalSymlinks(absolute); err == nil {
		return resolved
	}
	return absolute
}

var (
	// localRemote matches the origin of a clone from the same machine.
	localRemote = regexp.MustCompile(`^([/.]|file:|[A-Za-z]:[/\\])`)
	// remoteParts matches the host and the path of a git remote, without its user, password and port.
	remoteParts = regexp.MustCompile(`(?s)^(?:[\w+]+://)?(?:.*@)?([^/:]*)(?::\d+/|[:/])?([^?]*)`)
)

func repositoryOf(remote string) string {
	m := remoteParts.FindStringSubmatch(strings.ToLower(remote))
	return strings.TrimSuffix(path.Join(m[1], m[2]), ".git")
}

// record returns the project as a release stores it.
func (p project) record() string {
	var lines []string
	for _, kind := range markKinds {
		if p[kind] != "" {
			lines = append(lines, kind+" "+strings.ReplaceAll(p[kind], "\n", " "))
		}
	}
	return strings.ToValidUTF8(strings.Join(lines, "\n"), "?")
}

func parseProject(record string) project {
	p := project{}
	for line := range strings.Lines(record) {
		kind, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		p[kind] = value
	}
	return p
}

// continues reports whether p is a checkout of an earlier project. An id or a repository decides if
// both have one. The other marks change too easily to prove a difference.
func (p project) continues(earlier project) bool {
	for _, kind := range []string{markID, markImage, markRepository} {
		if p[kind] != "" && earlier[kind] != "" {
			return p[kind] == earlier[kind]
		}
	}
	same := func(kind string) bool { return p[kind] != "" && p[kind] == earlier[kind] }
	// For a project without a remote, data format 7 has only the name of the directory.
	sameName := p[markRepository] == "" && earlier[markDirectory] == filepath.Base(p[markDirectory])
	return same(markCommit) || same(markDirectory) || sameName
}

// String names the project for people.
func (p project) String() string {
	var name string
	for _, kind := range []string{markDirectory, markRepository, markImage} {
		if p[kind] != "" {
			name = "the " + kind + " " + p[kind]
		}
	}
	if p[markID] != "" {
		name += " (id " + p[markID] + ")"
	}
	return name
}

// otherProject names the app that the deploy would take from another project.
func (r *Resolved) otherProject() []caution {
	app, effect := r.source.App, "would replace it, and get its data and secrets"
	if p := r.source.preview; p != nil {
		app, effect = p.of, "would get a copy of its data"
	}
	was := parseProject(provenanceOf(r.app(app)).GetProject())
	if len(was) == 0 || r.project.continues(was) {
		return nil
	}
	text := fmt.Sprintf("%s was deployed from %s; %s %s; %s", app, was, r.project, effect, r.adviceOnProject(was))
	return []caution{{text, required}}
}

// adviceOnProject says what to do about a name that belongs to another project.
func (r *Resolved) adviceOnProject(was project) string {
	const rename = "if this is another project, give the app another name"
	switch {
	case r.source.IsTranslated():
		return rename
	case was[markID] != "":
		return rename + ", and otherwise set `id: " + was[markID] + "` in the app file"
	case r.project[markID] == "":
		return rename + ". An `id` in the app file makes all its copies one project"
	}
	return rename
}
