package deploy

import (
	"context"
	"fmt"
	"os"
	osuser "os/user"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// busyAgain is the pause before a release is requested again while another one is in progress.
	busyAgain = time.Second
	// Unsettled is the detail of an error after which an app may run neither as before nor as
	// requested.
	Unsettled = "unsettled"
)

// released is the JSON output of deploy, app rollback and app rm.
type released struct {
	api.Release

	Changed bool     `json:"changed"`
	URLs    []string `json:"urls"`
	// The names of the migrations that have run.
	Migrations []string `json:"migrations"`
	// The commands that undo them, together with those of earlier tries.
	Undo []string `json:"undo,omitempty"`
	// As in the plan.
	Cautions []string `json:"cautions,omitempty"`
	// Only for deploy --preview.
	Preview *previewed `json:"preview,omitempty"`
	// Only for a deploy that had a trial.
	Trial *tried `json:"trial,omitempty"`
}

// Release has the cluster carry out a rollback, a restart or a removal, and prints the result. If
// the node at --addr fails meanwhile, it asks the others.
func Release(ctx context.Context, c *client.Client, req *pb.StartReleaseRequest) error {
	return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
		r, changed, err := CarryOutRelease(ctx, c, req)
		if err != nil {
			return err
		}
		if req.RollbackTo != nil && len(r.GetRevoked()) > 0 {
			c.IO.Remark("these permissions stay revoked until a deploy grants them: %s", strings.Join(r.GetRevoked(), ", "))
		}
		if req.GetRemoval() && !c.IO.JSON {
			_, err = fmt.Fprintln(c.IO.Out, req.GetApp()+" was removed.")
			return err
		}
		o := Outcome{Release: r, Changed: changed}
		if req.RollbackTo != nil {
			hidden, _ := hiddenShippedFiles(ctx, c, r.GetApp(), r.GetComponents(), nil) // a rollback keeps all data
			o.Cautions = announce(c, hidden)
		}
		return o.Print(ctx, c)
	})
}

// Print prints the outcome, with the URLs of the app.
func (o Outcome) Print(ctx context.Context, c *client.Client) error {
	r := o.Release
	urls := launch.URLsOf(ctx, c, RoutesOf(r), "")
	noteColdGuests(ctx, c, r)
	if c.IO.JSON {
		changed := o.Changed || len(o.Ran) > 0 || o.newSecrets
		return output.JSON(c.IO.Out, released{
			api.FromRelease(r), changed, append([]string{}, urls...), append([]string{}, o.Ran...), o.Undo, o.Cautions, o.preview,
			o.trial,
		})
	}
	result := fmt.Sprintf("Release %d of %s is running.", r.GetNumber(), r.GetApp())
	switch {
	case !o.Changed && len(o.Ran) > 0:
		result = fmt.Sprintf("The database of %s is up to date. Release %d keeps running.", r.GetApp(), r.GetNumber())
	case !o.Changed && o.newSecrets:
		result = fmt.Sprintf("Release %d of %s keeps running, and gets the new secrets.", r.GetNumber(), r.GetApp())
	case !o.Changed:
		result = fmt.Sprintf("%s runs like this already (release %d).", r.GetApp(), r.GetNumber())
	case r.GetCause() == pb.ReleaseCause_RELEASE_CAUSE_RESTART:
		var names []string
		for _, change := range r.GetChanges() {
			names = append(names, fact.ComponentName(r.GetApp(), change.GetComponent()))
		}
		result = fmt.Sprintf("Restarted %s (release %d).", strings.Join(names, ", "), r.GetNumber())
	case r.GetScaled() != "":
		result += " The next deploy sets the count of the app file again."
	case r.GetRollbackTo() > 0:
		result += fmt.Sprintf(" It is a copy of release %d.", r.GetRollbackTo())
	}
	for _, task := range r.GetTasks() {
		if task.GetError() == "" {
			c.IO.Remark("the task %s has not ended yet; `wasmatrix app releases %s` will say if it fails", task.GetComponent(), r.GetApp())
		}
	}
	_, err := fmt.Fprintln(c.IO.Out, strings.Join(slices.Concat([]string{result}, urls, o.preview.lines()), "\n"))
	return err
}

// noteColdGuests says why components that ask for warm guests have none.
func noteColdGuests(ctx context.Context, c *client.Client, r *pb.Release) {
	if !slices.ContainsFunc(r.GetComponents(), func(one *pb.Component) bool { return len(one.GetSpec().GetWarm()) > 0 }) {
		return
	}
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{App: r.GetApp()})
	if err != nil {
		c.IO.Note("can't tell whether the guests are warm: %v", err)
		return
	}
	told := map[string]bool{}
	for _, i := range list.Instances {
		if name := i.GetSpec().GetName(); i.GetNotWarm() != "" && !told[name] {
			told[name] = true
			c.IO.Note("the guests of %s are not warm: %s", name, i.GetNotWarm())
		}
	}
}

// RoutesOf returns the routes of the components that have instances.
func RoutesOf(r *pb.Release) (routes []*pb.HTTPRoute) {
	for _, component := range r.GetComponents() {
		if component.GetCount() > 0 {
			routes = append(routes, component.GetSpec().GetHttp()...)
		}
	}
	return routes
}

// CarryOutRelease starts a release, prints its changes, and waits for its end. If there is nothing
// to change, it returns the current release.
func CarryOutRelease(
	ctx context.Context, c *client.Client, req *pb.StartReleaseRequest,
) (r *pb.Release, changed bool, err error) {
	if err := identify(req); err != nil {
		return nil, false, err
	}
	started, err := startRelease(ctx, c, req)
	NoteKeptSecrets(c, started.GetKeptSecrets())
	if r = started.GetRelease(); r == nil || started.GetUnchanged() {
		return r, false, err
	}
	if !c.IO.JSON && r.GetCause() == 0 {
		fmt.Fprint(c.IO.Out, changeLines(output.ScreenOf(c.IO.Out), r))
	}
	if r, err = awaitRelease(ctx, c.Patient(), r); err != nil {
		return nil, false, unknownResult(ctx, c, req.GetApp(), err)
	}
	if r.GetState() == pb.UpdateState_UPDATE_STATE_FAILED {
		if failedStep(r) == nil { // its output was shown
			logs.ShowLastLines(ctx, c, r.GetFailure().GetInstanceId())
		}
		return r, false, releaseFailure(r)
	}
	return r, true, nil
}

// identify gives a request a new id, and the name of the user.
func identify(req *pb.StartReleaseRequest) error {
	id, err := uuid.NewV7()
	if err != nil {
		return fmt.Errorf("create a release id: %w", err)
	}
	req.ReleaseId, req.DeployedBy = id.String(), LocalUser()
	return nil
}

// NoteKeptSecrets names the secrets that don't return to their earlier values with a release.
func NoteKeptSecrets(c *client.Client, names []string) {
	if len(names) > 0 {
		c.IO.Remark("these secrets don't return to their values of that release, because they were set by hand or those values "+
			"are gone: %s; `wasmatrix secret undo NAME` takes back the last change of one", strings.Join(names, ", "))
	}
}

// LocalUser returns the name to record for a caller without a token.
func LocalUser() string {
	name := os.Getenv("SUDO_USER")
	if u, err := osuser.Current(); name == "" && err == nil {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return strings.ToValidUTF8(name, "?")
}

// startRelease requests a release until nobody else changes the app.
func startRelease(ctx context.Context, c *client.Client, req *pb.StartReleaseRequest) (*pb.StartReleaseResponse, error) {
	for told := ""; ; retry.Pause(ctx, busyAgain) {
		resp, err := client.Ask(ctx, c, c.Apps.StartRelease, req)
		switch busy := resp.GetBusy(); {
		case err != nil && (rpc.Retryable(err) || rpc.CodeOf(err) == rpc.Timeout):
			return nil, unknownResult(ctx, c, req.GetApp(), err)
		case busy == "":
			return resp, err
		case busy != told:
			told = busy
			c.IO.Remark("%s; waiting for that", busy)
		}
	}
}

// awaitRelease waits until a release has ended. The leader gives it up if it makes no progress.
func awaitRelease(ctx context.Context, c *client.Client, r *pb.Release) (*pb.Release, error) {
	progress := c.IO.Progress()
	defer func() { progress.End() }()
	steps, told := &stepOutput{client: c}, ""
	for began := time.Now(); r.GetEndedAt() == nil; {
		resp, err := client.Ask(ctx, c, c.Apps.WaitRelease, &pb.WaitReleaseRequest{App: r.GetApp(), ReleaseId: r.GetReleaseId()})
		switch {
		case err != nil:
			return nil, err
		case resp.GetRelease() == nil && r.GetRemoval():
			r.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED
			return r, nil
		case resp.GetRelease() == nil:
			return nil, rpc.Errorf(rpc.InvalidRequest, "somebody has removed %s in the meantime", r.GetApp())
		}
		r = resp.GetRelease()
		awaited := strings.Join(resp.GetAwaited(), " ")
		if news := awaited != told && awaited != ""; news || steps.isDue(r) {
			progress.End()
			if steps.show(ctx, r); news {
				c.IO.Remark("waiting for %s to finish, for up to 5 minutes or its run-timeout; `wasmatrix stop %[1]s` ends it now", awaited)
			}
			progress, told = c.IO.Progress(), awaited
		}
		progress.Show("%s (%s)", releaseActivity(resp), time.Since(began).Round(time.Second))
	}
	return r, nil
}

func releaseActivity(resp *pb.WaitReleaseResponse) string {
	spec, node, p := resp.GetStarting().GetSpec(), resp.GetStarting().GetNodeName(), resp.GetPreparation()
	switch {
	case resp.GetRelease().GetCanceledBy() != "":
		return "undoing the release"
	case resp.GetRelease().GetFailure() != nil:
		return resp.GetRelease().GetFailedComponent() + " has failed; undoing the release"
	case p.GetPhase() == pb.Preparation_PHASE_FETCHING:
		return fmt.Sprintf("fetching %s on node %s: %s of %s",
			spec.GetName(), node, output.Size(p.GetFetchedBytes()), output.Size(p.GetTotalBytes()))
	case p.GetPhase() == pb.Preparation_PHASE_COMPILING:
		return fmt.Sprintf("compiling %s on node %s%s", spec.GetName(), node, output.Bar(p.GetCompiledPercent()))
	case p.GetPhase() == pb.Preparation_PHASE_CHECKING:
		return fmt.Sprintf("waiting until %s answers %s on node %s", spec.GetName(), spec.GetHttpCheck(), node)
	}
	return "waiting for instances to start and stop"
}

// unknownResult returns the error of a command that lost sight of its release.
func unknownResult(ctx context.Context, c *client.Client, app string, err error) error {
	advice := fmt.Sprintf("the cluster finishes a release that it has begun; see `wasmatrix app releases %s`", app)
	if exit.Of(ctx) != nil {
		c.IO.Remark("%s", advice)
	}
	e := rpc.FromError(err)
	return rpc.Errorf(e.Code, "%s; %s", e.Message, advice).With(Unsettled, "true")
}

// releaseFailure returns why a release has failed.
func releaseFailure(r *pb.Release) error {
	f, outcome := r.GetFailure(), "was undone"
	if r.GetRemoval() {
		return rpc.Errorf(rpc.Code(f.GetErrorCode()), "%s is only partly stopped: component %s: %s; try again",
			r.GetApp(), r.GetFailedComponent(), f.GetMessage()).With(Unsettled, "true")
	}
	if len(r.GetNotUndone()) > 0 {
		outcome = "could not be undone for " + strings.Join(r.GetNotUndone(), ", ")
	}
	why := fmt.Sprintf("component %s: %s", r.GetFailedComponent(), asSettings(f.GetMessage()))
	if r.GetCanceledBy() != "" {
		why = f.GetMessage()
	} else if failedStep(r) != nil && len(r.GetNotUndone()) == 0 {
		outcome, why = "nothing was replaced", fmt.Sprintf("step %s: %s", r.GetFailedComponent(), asSettings(f.GetMessage()))
	}
	e := rpc.Errorf(rpc.Code(f.GetErrorCode()), "release %d of %s failed, and %s: %s", r.GetNumber(), r.GetApp(), outcome, why).
		With("release", fmt.Sprint(r.GetNumber())).With("component", r.GetFailedComponent()).With("instance_id", f.GetInstanceId())
	if len(r.GetNotUndone()) > 0 {
		return e.With(Unsettled, "true")
	}
	return e
}
