package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// mostConflicts is how many files of one volume get a note of their own.
const mostConflicts = 20

// markBuilds marks the directories of `files` that come from a build, because the guest may have
// them under another name. The directories above the app file don't count.
func (a *Source) markBuilds(req *spec.Request) {
	for n, d := range req.Directories {
		given := strings.TrimPrefix(d.Dir, a.Local(""))
		req.Directories[n].Build = req.Spec.GetWritableFiles() && d.Name == "" && !filepath.IsAbs(given) &&
			slices.ContainsFunc(strings.Split(filepath.ToSlash(given), "/"), files.IsBuildName)
	}
}

// KeepChangedFlag returns the flag that lets a deploy go on despite conflicts of shipped files.
func KeepChangedFlag() cli.Flag {
	return &cli.BoolFlag{
		Name: "keep-changed", Usage: "keep the shipped files that the app has changed, even if the release has new content for them",
	}
}

// checkShipped returns an error if a volume would hide new content of the release, unless the user
// has agreed. Otherwise it announces all hidden files.
func (r *Resolved) checkShipped(ctx context.Context, c *client.Client) ([]string, error) {
	running := r.deployed()
	if p := r.source.preview; p != nil && running.GetCurrent() == 0 { // its volumes are copies
		running = r.app(p.of)
	}
	notes, fresh := hiddenShippedFiles(ctx, c, r.source.App, r.Components, running)
	if len(fresh) > 0 && !c.Bool("keep-changed") {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s. Then try again. To keep the app's version instead, repeat this command "+
			"with `--keep-changed`. Nothing was changed", strings.Join(fresh, "; "))
	}
	return announce(c, notes), nil
}

// hiddenShippedFiles names the shipped files whose content the volumes of some components hide. The
// cluster must have those files. fresh has the notes about content that the running app, which may
// be nil, doesn't ship.
func hiddenShippedFiles(
	ctx context.Context, c *client.Client, app string, components []*pb.Component, running *pb.App,
) (all []caution, fresh []string) {
	before := map[string]*pb.InstanceSpec{}
	for _, s := range fact.SpecsOf(running.GetComponents()) {
		before[app+strings.TrimPrefix(s.GetName(), running.GetName())] = s
	}
	for _, s := range fact.SpecsOf(components) {
		if !s.GetWritableFiles() || fact.OwnVolume(s) == "" || len(s.GetFiles()) == 0 {
			continue
		}
		conflicts, err := conflictsOf(ctx, c, app, s, before[s.GetName()])
		if err != nil {
			text := fmt.Sprintf("can't check whether the volume of %s hides shipped files: %s", s.GetName(), err)
			all = append(all, caution{text: text})
			if !sameFiles(s, before[s.GetName()]) { // other deploys must work while the databases don't
				fresh = append(fresh, text)
			}
		}
		for _, text := range conflictNotes(s.GetName(), conflicts) {
			all = append(all, caution{text: text})
		}
		conflicts = slices.DeleteFunc(conflicts, func(one volumes.Conflict) bool { return !one.New })
		fresh = append(fresh, conflictNotes(s.GetName(), conflicts)...)
	}
	return all, fresh
}

// sameFiles reports whether two instances are shipped with the same files.
func sameFiles(a, b *pb.InstanceSpec) bool {
	same := func(a, b *pb.FileMount) bool { return a.GetFilesHash() == b.GetFilesHash() }
	return slices.EqualFunc(a.GetFiles(), b.GetFiles(), same)
}

func conflictsOf(ctx context.Context, c *client.Client, app string, s, running *pb.InstanceSpec) ([]volumes.Conflict, error) {
	conn, err := c.Conn()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return volumes.Conflicts(ctx, volumes.Cluster{Conn: conn, Timeout: c.Timeout, Remark: func(string, ...any) {}}, app, s, running)
}

func conflictNotes(process string, conflicts []volumes.Conflict) (notes []string) {
	var outdated, dropped, more []string
	for _, one := range conflicts {
		switch {
		case one.Outdated:
			outdated = append(outdated, one.Path)
		case one.Dropped:
			dropped = append(dropped, one.Path)
		case len(notes) == mostConflicts:
			more = append(more, one.Path)
		default:
			notes = append(notes, conflictNote(process, one))
		}
	}
	if len(more) > 0 {
		notes = append(notes, fmt.Sprintf("the same goes for %s: %.1000s",
			output.Count(len(more), "more file"), strings.Join(more, ", ")))
	}
	if len(outdated) > 0 {
		notes = append(notes, fmt.Sprintf("the build replaces %s that %s has written, and the volume keeps the old content "+
			"only until the process changes that path again: %.300s",
			output.Count(len(outdated), "file"), process, strings.Join(outdated, ", ")))
	}
	if len(dropped) > 0 {
		notes = append(notes, fmt.Sprintf("%s still sees %s of an earlier build that it has changed; "+
			"`wasmatrix volume rm %s PATH` removes one: %.300s",
			process, output.Count(len(dropped), "file"), process, strings.Join(dropped, ", ")))
	}
	return notes
}

func conflictNote(process string, one volumes.Conflict) string {
	what, first, flags := "keeps its own "+one.Type, "", ""
	switch one.Type {
	case "":
		what = "has deleted"
	case "directory":
		flags = "-r "
	case "database":
		first = fmt.Sprintf("`wasmatrix sql --delete %s`, and then ", one.Database)
	}
	return fmt.Sprintf("%s %s %s, so it doesn't see what this release ships there; to return to the shipped version, "+
		"run %s`wasmatrix volume rm %s%[1]s %[6]s`", process, what, one.Path, first, flags, shellWord(one.Path))
}

var plainWord = regexp.MustCompile(`^[\w./@+-]+$`)

// shellWord quotes a path that a guest may have chosen, for a command that the user pastes.
func shellWord(path string) string {
	if plainWord.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
