package appdata

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Restore returns the data of an app to one moment. The app is stopped meanwhile, so it never sees
// a mix, and forgets what it has cached.
func Restore(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP")
	switch {
	case err != nil:
		return err
	case !c.IsSet("to") && c.String("from") == "":
		return usage.Errorf(c.Context, "a time is missing, such as --to 5m, or --from with a snapshot or a backup")
	case c.IsSet("from") && c.String("from") == "":
		return usage.Errorf(c.Context, "--from is empty")
	}
	p, err := present(ctx, c, args[0])
	if err == nil && c.IsSet("to") {
		err = p.goBack(ctx)
	}
	switch {
	case err != nil:
		return err
	case c.IsSet("from"):
		return p.restoreSaved(ctx)
	}
	return p.restore(ctx, p.survey, p.carryOut)
}

func (p *plan) restore(ctx context.Context, survey, carryOut func(context.Context) error) error {
	if err := cmp.Or(survey(ctx), p.needData()); err != nil {
		return err
	}
	if p.describe(ctx); p.c.Bool("plan") {
		return p.report(nil, "This would stop %s, and return its data to %s", p.app, database.Exactly(p.at))
	}
	if err := p.c.Confirm(fmt.Sprintf("stop %s, and return its data to %s", p.app, output.Moment(&p.at))); err != nil {
		return err
	}
	return p.withFailover(ctx, func(ctx context.Context) (err error) {
		var pause *pb.Release
		if p.find(p.app).GetCurrent() != 0 {
			if pause, _, err = deploy.CarryOutRelease(ctx, p.c, &pb.StartReleaseRequest{App: p.app, Pause: true}); err != nil {
				return fmt.Errorf("stop %s: %w", p.app, err)
			}
		}
		before := cmp.Or(pause.GetPausedAt(), timestamppb.New(p.now)).AsTime()
		err = survey(ctx) // the app has gone on since the first one
		switch earlier := release.History(p.find(p.app).GetReleases()); {
		case err == nil:
			err = carryOut(ctx)
		case !earlier.Paused():
			return errors.Join(fmt.Errorf("%w; nothing was changed", err), p.resume(ctx, pause))
		}
		if err != nil {
			return fmt.Errorf("%w; %s stays stopped, because its data may be mixed: restore it again with --to %s, "+
				"or undo this with --to %s", err, p.app, database.Exactly(p.at), database.Exactly(before))
		}
		undoAt := p.noteUndo(ctx, before)
		if err := p.resume(ctx, pause); err != nil {
			return fmt.Errorf("the data is restored, but: %w", err)
		}
		return p.report(undoAt, "%s has its data of %s.", p.app, output.Moment(&p.at))
	})
}

// resume starts what a pause has stopped. That may be nil.
func (p *plan) resume(ctx context.Context, pause *pb.Release) error {
	if pause == nil {
		return nil
	}
	if _, _, err := deploy.CarryOutRelease(ctx, p.c, &pb.StartReleaseRequest{App: p.app, Resume: pause.GetReleaseId()}); err != nil {
		return fmt.Errorf("start %s again: %w", p.app, err)
	}
	return nil
}

// withFailover lets the plan use other nodes if the one at --addr fails.
func (p *plan) withFailover(ctx context.Context, do func(context.Context) error) error {
	return client.Interruptible(func(ctx context.Context, c *client.Client) error {
		return c.WithFailover(ctx, func(ctx context.Context, failing *client.Client) error {
			p.c = failing
			defer func() { p.c = c }()
			return do(ctx)
		})
	})(ctx, p.c)
}
