package deploy

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// deployed returns the app as the cluster has it, or nil.
func (r *Resolved) deployed() *pb.App {
	if n := slices.IndexFunc(r.apps, func(app *pb.App) bool { return app.GetName() == r.source.App }); n >= 0 {
		return r.apps[n]
	}
	return nil
}

// earlierProvenance returns what the deploy of the current release has recorded, or else that of
// the newest one. It returns nil for a new app, and for one of version 0.3.
func (r *Resolved) earlierProvenance() *pb.Provenance {
	app := r.deployed()
	for _, release := range app.GetReleases() {
		if release.GetNumber() == app.GetCurrent() || app.GetCurrent() == 0 {
			return release.GetProvenance()
		}
	}
	return nil
}

// project describes where an app comes from, in the same words in each clone of its repository.
func (a *Source) project(ctx context.Context) string {
	if a.image != nil {
		return "image " + path.Join(a.image.Registry, a.image.Repository)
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
	if remote := git("config", "--get", "remote.origin.url"); remote != "" {
		return "repository " + path.Join(repositoryOf(remote), git("rev-parse", "--show-prefix"))
	}
	absolute, _ := filepath.Abs(dir) // the app file was read there
	return "directory " + filepath.Base(absolute)
}

// remoteParts matches the host and the path of a git remote, without its user, password and port.
var remoteParts = regexp.MustCompile(`(?s)^(?:[\w+]+://)?(?:.*@)?([^/:]*)(?::\d+/|[:/])?([^?]*)`)

func repositoryOf(remote string) string {
	m := remoteParts.FindStringSubmatch(strings.ToLower(remote))
	return strings.TrimSuffix(path.Join(m[1], m[2]), ".git")
}

// reviewProvenance compares where the app comes from, and its flags, with the last deploy.
func (r *Resolved) reviewProvenance(c *client.Client) (all []caution) {
	was, is := r.earlierProvenance(), r.provenance
	if was == nil {
		return nil
	}
	note := func(flag string, was, is []string) {
		list := func(words []string) string {
			return cmp.Or(strings.Join(slices.Sorted(slices.Values(words)), ","), "none")
		}
		if list(was) != list(is) {
			c.IO.Remark("--%s differs from the last release, which had %s; this deploy has %s. The key wasmatrix of the file can "+
				"hold %[1]s for all deploys", flag, list(was), list(is))
		}
	}
	note("without", was.GetWithout(), is.GetWithout())
	note("route", was.GetRoutes(), is.GetRoutes())
	if was.GetProject() != "" && was.GetProject() != is.GetProject() {
		all = append(all, caution{level: asked, text: fmt.Sprintf("%s was deployed from the %s; the %s would replace it, and get "+
			"its data and secrets", r.source.App, was.GetProject(), is.GetProject())})
	}
	return all
}
