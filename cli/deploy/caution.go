package deploy

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// caution is something that a deploy would do, and that its user may not want.
type caution struct {
	text  string
	level level
}

// level says what a deploy does about a caution.
type level int

const (
	noted    level = iota // it harms nobody who overlooks it, so the deploy goes on
	required              // it asks on a terminal, and needs --yes in a script
)

// cautions compares a release with the last one, and with the other apps.
func (r *Resolved) cautions(ctx context.Context, c *client.Client, work []*migrations.Work) []caution {
	all := slices.Concat(r.queuesWithoutWorker(), r.absentCallees(), r.endedClasses(), r.withoutVolume(), r.unnamedDatabase(),
		r.settingsWithoutEffect(), r.unguardedPreview())
	if !r.source.isDev() && r.source.preview == nil { // the cluster of dev has only this app, and a preview reaches no other
		foreign, foreignErr := r.foreignAccess()
		stranded, strandedErr := r.stranded()
		left, leftErr := r.leftBehind(ctx, c)
		taken, takenErr := r.takenDatabase(ctx, c)
		all = slices.Concat(r.otherProject(), r.forgottenFlags(), left, taken, foreign, r.sharedSubjects(), stranded,
			r.renamedComponents(), r.changedVolumes(), r.changedProjects(), all)
		if err := cmp.Or(foreignErr, strandedErr, leftErr, takenErr); err != nil { // only new access needs the databases
			all = append(all, caution{"can't check which data the app starts or stops using: " + err.Error(), required})
		}
		r.noteRenamedApp(c)
	}
	all = append(all, r.source.variableCautions(c.Context)...)
	if names := r.source.overridden; len(names) > 0 {
		all = append(all, caution{"the environment overrides these variables of --env-file: " + strings.Join(names, ", ") +
			"; unset them to use the file, or pass their values with --set", required})
	}
	for _, w := range work {
		if risk := w.Risk(); risk != "" {
			all = append(all, caution{risk + "; if some have run already, name the last of them with `deploy --baseline FILE`", required})
		}
	}
	return all
}

// announce prints cautions, and returns their texts for output in JSON.
func announce(c *client.Client, all []caution) (texts []string) {
	for _, one := range all {
		c.IO.Remark("%s", one.text)
		texts = append(texts, one.text)
	}
	return texts
}

// confirm announces cautions, and returns an error unless the deploy may go on.
func (r *Resolved) confirm(ctx context.Context, c *client.Client, all []caution) (texts []string, err error) {
	agreed := c.Bool("yes") || r.source.isDev()
	var notes []caution
	var stops []string
	for _, one := range all {
		if one.level == required {
			stops = append(stops, one.text)
		} else {
			notes = append(notes, one)
		}
	}
	if len(stops) > 0 && !agreed && !c.IO.Interactive() {
		announce(c, notes)
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s. Nothing was changed; --yes deploys anyway", strings.Join(stops, "\n"))
	}
	texts = announce(c, all)
	if agreed || len(stops) == 0 {
		return texts, nil
	}
	answer := make(chan bool, 1)
	go func() { answer <- c.IO.Agrees("Deploy " + r.source.App + "?") }() // Ctrl-C can't end a read, but ends the process
	select {
	case agreed = <-answer:
	case <-ctx.Done():
	}
	if !agreed {
		return nil, rpc.Errorf(rpc.InvalidRequest, "nothing was changed")
	}
	return texts, nil
}
