package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/appfile/sqlfiles"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// tried is the JSON output about a trial that has not failed.
type tried struct {
	// The components that have passed, with the seconds that their starts took.
	Passed map[string]float64 `json:"passed"`
	// What the trial could not decide, and why.
	Untried []string `json:"untried,omitempty"`
}

// tryPlan runs the trial of a deploy, and records nothing of it.
func (r *Resolved) tryPlan(ctx context.Context, c *client.Client, work []*migrations.Work) (result *tried, err error) {
	err = c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
		req, err := r.uploadRelease(ctx, c)
		if err == nil {
			result, err = try(ctx, c, &pb.TryReleaseRequest{Release: req, Plan: true}, work)
		}
		return err
	})
	return result, err
}

// try has the cluster try a release with its migrations, and prints the result. It returns an error
// if the release must not begin, and nil for a release that needs no trial.
func try(ctx context.Context, c *client.Client, first *pb.TryReleaseRequest, work []*migrations.Work) (*tried, error) {
	if err := identify(first.GetRelease()); err != nil {
		return nil, err
	}
	requests, files := []*pb.TryReleaseRequest{first}, []sqlfiles.File{}
	for _, w := range work {
		for f, migration := range w.Requests {
			requests, files = append(requests, &pb.TryReleaseRequest{Migration: migration}), append(files, f)
		}
	}
	first.Migrates = len(files) > 0
	resp, err := repeatTrial(ctx, c.Patient(), requests)
	switch failure := resp.GetResult().GetFailure(); {
	case rpc.UnknownMethod(err):
		return reportTrial(c, first, &pb.TrialResult{Untried: []*pb.Untried{{Reason: "the leader's version is too old"}}}), nil
	case rpc.Retryable(err) || rpc.CodeOf(err) == rpc.Timeout:
		e := rpc.FromError(err)
		return nil, rpc.Errorf(e.Code, "try the release: %s; nothing has changed: deploy again, or skip the trial with --no-trial",
			e.Message)
	case err != nil:
		return nil, err
	case failure == nil:
		return reportTrial(c, first, resp.GetResult()), nil
	case failure.GetComponent() != "":
		return nil, trialFailure(ctx, c, first.GetRelease().GetApp(), resp)
	default:
		f := files[min(int(failure.GetMigration()), len(files)-1)]
		return nil, rpc.Errorf(rpc.InvalidRequest, "migration %s failed in the trial, and nothing has changed: %s",
			migrations.Place(f, failure.GetLine()), output.Shorten(failure.GetMessage(), 1000)).With("migration", f.GetName())
	}
}

// repeatTrial begins a trial again after a fault. If it loses a node for the second time, its guest
// may be the cause, and must not reach a third voter.
func repeatTrial(ctx context.Context, c *client.Client, requests []*pb.TryReleaseRequest) (resp *pb.TryReleaseResponse, _ error) {
	lost := 0
	err := c.Persist(ctx, func(ctx context.Context) (err error) {
		begun := false
		resp, err = callTrial(ctx, c, requests, func() { begun = true })
		if !begun || !rpc.Retryable(err) || rpc.FromError(err).Details[rpc.TrialDisturbed] != "" {
			return err
		}
		if lost++; lost < 2 {
			return err
		}
		return rpc.Errorf(rpc.Internal, "two trials in a row have lost their node or the leader, and nothing has changed: %s; "+
			"look at `wasmatrix status`, and deploy again", rpc.FromError(err).Message)
	})
	return resp, err
}

// callTrial sends the requests of a trial, and shows its progress until the result comes. It calls
// begun when a node may be running guests.
func callTrial(
	ctx context.Context, c *client.Client, requests []*pb.TryReleaseRequest, begun func(),
) (*pb.TryReleaseResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	progress, began := c.IO.Progress(), time.Now()
	defer progress.End()
	stream, err := c.Trials.TryRelease(ctx)
	if err != nil {
		return nil, err
	}
	if len(requests) > 1 {
		progress.Show("trying the migrations")
	}
	for _, req := range requests {
		if err := stream.Send(req); errors.Is(err, io.EOF) { // Recv has the reason
			break
		} else if err != nil {
			return nil, err
		}
	}
	if err := stream.CloseSend(); err != nil {
		return nil, err
	}
	for {
		resp, err := stream.Recv()
		if err != nil || resp.GetResult() != nil {
			return resp, err
		}
		begun()
		progress.Show("%s (%s)", trialActivity(resp.GetProgress()), time.Since(began).Round(time.Second))
	}
}

func trialActivity(p *pb.TrialProgress) string {
	switch now := p.GetPreparation(); now.GetPhase() {
	case pb.Preparation_PHASE_FETCHING:
		return fmt.Sprintf("fetching %s for its trial: %s of %s",
			p.GetComponent(), output.Size(now.GetFetchedBytes()), output.Size(now.GetTotalBytes()))
	case pb.Preparation_PHASE_COMPILING:
		return fmt.Sprintf("compiling %s for its trial%s", p.GetComponent(), output.Bar(now.GetCompiledPercent()))
	case pb.Preparation_PHASE_CHECKING:
		return fmt.Sprintf("waiting until %s answers in its trial", p.GetComponent())
	default:
		return "trying " + cmp.Or(p.GetComponent(), "the release")
	}
}

// reportTrial prints a result without a failure. It returns nil if there was no trial.
func reportTrial(c *client.Client, first *pb.TryReleaseRequest, result *pb.TrialResult) *tried {
	if result.GetNodeName() == "" && len(result.GetUntried()) == 0 {
		return nil
	}
	t := &tried{Passed: map[string]float64{}}
	for _, start := range result.GetPassed() {
		took := start.GetTook().AsDuration()
		t.Passed[start.GetComponent()] = took.Seconds()
		components := first.GetRelease().GetComponents()
		at := slices.IndexFunc(components, func(one *pb.Component) bool { return one.GetName() == start.GetComponent() })
		if !c.IO.JSON && at >= 0 {
			fmt.Fprintf(c.IO.Out, "> trial of %s: %s\n", start.GetComponent(), passedText(components[at], took))
		}
	}
	for _, u := range result.GetUntried() {
		what := "the release"
		if u.GetComponent() != "" {
			what = "component " + u.GetComponent()
		}
		t.Untried = append(t.Untried, fmt.Sprintf("%s couldn't be tried: %s", what, asSettings(u.GetReason())))
		c.IO.Remark("%s", t.Untried[len(t.Untried)-1])
	}
	return t
}

// passedText says how long a start took. Requests wait as long if the old process stops first.
func passedText(c *pb.Component, took time.Duration) string {
	seconds := fmt.Sprintf("%.1f s", max(took, 100*time.Millisecond).Seconds())
	switch spec := fact.WithDefaults(c.GetSpec()); {
	case fact.PausesProcess(spec):
		return "ran for " + seconds + "; expect a pause of about that long"
	case spec.GetReleaseStep():
		return "ran for " + seconds
	case fact.TakesOver(spec) && (c.GetCount() == 1 || !fact.WritesAlone(spec)):
		return "started in " + seconds + "; expect a pause of about that long"
	}
	return "started in " + seconds
}

// trialFailure prints the output of a component that has failed its trial, and returns the error.
func trialFailure(ctx context.Context, c *client.Client, app string, resp *pb.TryReleaseResponse) error {
	f, what := resp.GetResult().GetFailure(), "the new version of "+app
	if len(f.GetOutput()) > 0 && !c.IO.JSON {
		c.IO.Note("the last output of %s in its trial:", f.GetComponent())
		for _, line := range f.GetOutput() {
			fmt.Fprintln(c.IO.Err, "  "+output.Clean(string(line)))
		}
	}
	why := asSettings(f.GetMessage())
	if refused := f.GetRefused(); len(refused) > 0 {
		why += fmt.Sprintf("; the trial has refused %s; if the start needs that, deploy with --no-trial", strings.Join(refused, ", "))
	}
	r := resp.GetRelease()
	if r != nil {
		what = fmt.Sprintf("release %d of %s", r.GetNumber(), app)
		if _, err := awaitRelease(ctx, c, r); err != nil { // so that the next command finds no release in progress
			c.IO.Remark("can't tell whether the cluster has recorded the failure: %s", rpc.FromError(err).Message)
		}
	}
	e := rpc.Errorf(rpc.InvalidRequest, "%s failed its trial, and nothing has changed: component %s: %s",
		what, f.GetComponent(), why).With("component", f.GetComponent())
	if r != nil {
		e = e.With("release", fmt.Sprint(r.GetNumber()))
	}
	return e
}
