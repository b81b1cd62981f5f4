package appdata

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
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
	case c.IsSet("bucket-at") && !c.IsSet("from"):
		return usage.Errorf(c.Context, "--bucket-at needs --from")
	case c.IsSet("from") && c.String("from") == "":
		return usage.Errorf(c.Context, "--from is empty")
	}
	req := &pb.StartRestoreRequest{App: args[0], WithRelease: c.Bool("with-release"), Upload: c.IsSet("from")}
	if req.GetUpload() {
		return restoreSaved(ctx, c, req)
	}
	p, err := newPlan(c, args[0])
	if err != nil {
		return err
	}
	planned, err := p.dryRun(ctx, req)
	if err != nil {
		return err
	}
	p.Databases, p.Buckets = planned.GetDatabases(), planned.GetBuckets()
	return p.restore(ctx, req, planned, nil)
}

// dryRun asks what a request would do, at the time of --to unless it has one. It then sets the
// exact moment in the request and in the plan.
func (p *plan) dryRun(ctx context.Context, req *pb.StartRestoreRequest) (*pb.RestorePlan, error) {
	dry := proto.CloneOf(req)
	if dry.DryRun = true; req.GetAt() == nil && p.c.IsSet("to") {
		dry.To = p.c.String("to")
		if _, err := moment.ParsePast(dry.GetTo()); err != nil {
			return nil, usage.Errorf(p.c.Context, "--to %q: %s", dry.GetTo(), err)
		}
		if then, err := moment.Parse(dry.GetTo(), time.Now()); err == nil { // it may have been summer time
			_, offset := then.Zone()
			dry.UtcOffsetSeconds = int32(offset)
		}
	}
	resp, err := p.start(ctx, dry)
	req.At = resp.GetPlan().GetAt()
	p.At = req.GetAt().AsTime()
	return resp.GetPlan(), err
}

// restore describes a restore, asks, and has it carried out. send uploads the data, if the request
// says so.
func (p *plan) restore(
	ctx context.Context, req *pb.StartRestoreRequest, planned *pb.RestorePlan, send func(context.Context) error,
) error {
	p.describe()
	p.noteLeftOut(planned.GetLeftOut())
	number, err := p.chooseRelease(req, planned)
	if err != nil {
		return err
	}
	what := "its data"
	if number != 0 { // otherwise the flag stays, because a deploy may end before the restore begins
		req.WithRelease = true
		what = fmt.Sprintf("its code to release %d and its data", number)
		if names := planned.GetSecrets(); len(names) > 0 {
			what = fmt.Sprintf("its code and the secrets %s to release %d, and its data", strings.Join(names, ", "), number)
		}
		deploy.NoteKeptSecrets(p.c, planned.GetKeptSecrets())
	}
	if p.c.Bool("plan") {
		return p.report(result{Release: number}, "This would stop %s, and return %s to %s", p.App, what, moment.Exactly(p.At))
	}
	if err := p.c.Confirm(fmt.Sprintf("stop %s, and return %s to %s", p.App, what, output.Moment(&p.At))); err != nil {
		return err
	}
	return p.withFailover(ctx, func(ctx context.Context) error {
		r, err := p.carryOut(ctx, req, send)
		done := result{Release: r.GetRelease()}
		if id := r.GetFailure().GetInstanceId(); id != "" {
			logs.ShowLastLines(ctx, p.c, id)
		}
		if r.GetOutcome() == pb.Restore_OUTCOME_RESTORED {
			done.UndoAt = p.noteUndo(ctx, r.GetUndoAt().AsTime(), r.GetRelease() != 0)
		}
		switch err := cmp.Or(err, failureOf(r)); {
		case err != nil:
			return err
		case r.GetRelease() != 0:
			return p.report(done, "%s has the code of release %d, and its data of %s.", p.App, r.GetRelease(), output.Moment(&p.At))
		}
		return p.report(done, "%s has its data of %s.", p.App, output.Moment(&p.At))
	})
}

// chooseRelease returns the release to return to, or 0. If migrations are undone, the user must
// choose, since the running code may need them.
func (p *plan) chooseRelease(req *pb.StartRestoreRequest, planned *pb.RestorePlan) (uint32, error) {
	number := planned.GetRelease()
	choice := fmt.Sprintf("the running code may need the undone migrations; --with-release also returns to release %d, "+
		"and --with-release=false keeps the code", number)
	switch {
	case req.GetWithRelease() && number == 0:
		p.c.IO.Remark("%s already runs the code from that time", p.App)
	case req.GetWithRelease():
		return number, nil
	case number == 0, len(planned.GetUndoneMigrations()) == 0, p.c.IsSet("with-release"):
	case p.c.Bool("plan"):
		p.c.IO.Remark("%s", choice)
	case !p.c.IO.Interactive() || p.c.Bool("yes"):
		return 0, rpc.Errorf(rpc.InvalidRequest, "%s. Nothing was changed", choice)
	case p.c.IO.Agrees(fmt.Sprintf("The running code may need the undone migrations. Also return to release %d?", number)):
		return number, nil
	}
	return 0, nil
}
