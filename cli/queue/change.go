package queue

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/charmbracelet/x/term"
	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Send adds a job, and prints its id.
func Send(ctx context.Context, c *client.Client) error {
	switch {
	case c.Args().Len() > 2:
		return usage.Errorf(c.Context, "too many arguments; put data with spaces in quotes")
	case c.Duration("delay") < 0:
		return usage.Errorf(c.Context, "--delay %s: must not be negative", c.Duration("delay"))
	case !utf8.ValidString(c.String("key")):
		return usage.Errorf(c.Context, "--key is not text in UTF-8")
	}
	q, known, err := find(ctx, c)
	if err != nil {
		return err
	}
	data, err := dataOf(c)
	if err != nil {
		return err
	}
	id, err := uuid.NewV7()
	if err != nil {
		return fmt.Errorf("create the id of the job: %w", err)
	}
	resp, err := client.Ask(ctx, c, c.Data.SendJob, &pb.SendJobRequest{
		Name: q.Full(), Id: id.String(), Data: data, Key: c.String("key"), Delay: durationpb.New(c.Duration("delay")),
	})
	if err != nil {
		return err
	}
	duplicate := resp.GetId() != id.String()
	if duplicate {
		c.IO.Note("a job with this key waits or runs already, so none was added")
	}
	if !known {
		c.IO.Note("queue %s is new, and the job waits until you run `wasmatrix run --queue %[1]s MODULE`", q)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]any{"queue": q.String(), "id": resp.GetId(), "duplicate": duplicate})
	}
	_, err = fmt.Fprintln(c.IO.Out, output.Clean(resp.GetId()))
	return err
}

// dataOf returns the data of a job exactly as it is given.
func dataOf(c *client.Client) ([]byte, error) {
	given := c.Args().Get(1)
	if c.Args().Len() == 2 && given != localfile.Stdio {
		return []byte(given), nil
	}
	if in, ok := c.App.Reader.(*os.File); ok && given == "" && term.IsTerminal(in.Fd()) {
		return nil, usage.Errorf(c.Context, "DATA is missing; give it as an argument, which may be '', or on standard input")
	}
	data, err := io.ReadAll(io.LimitReader(c.App.Reader, capability.MaxJob+1))
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the job from standard input: %w", err)
	case len(data) > capability.MaxJob:
		return nil, rpc.Errorf(rpc.InvalidRequest, "the job is larger than %s, which is the limit; store the data elsewhere, "+
			"and send its name", output.Size(capability.MaxJob))
	}
	return data, nil
}

// Retry lets the dead jobs of a queue run again, or those with the given ids.
func Retry(ctx context.Context, c *client.Client) error {
	req := &pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_RETRY, State: pb.JobState_JOB_STATE_DEAD}
	return change(ctx, c, req, "retried")
}

// Release lets the held jobs of a queue run, or the held jobs and schedules of one app or of all.
func Release(ctx context.Context, c *client.Client) error {
	if c.Bool("all") == c.Args().Present() || c.NArg() > 1 {
		return usage.Errorf(c.Context, "give one APP or QUEUE, or --all")
	}
	chosen := func(app string) bool { return c.Bool("all") || app == c.Args().First() }
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Brief: true})
	if err != nil {
		return err
	}
	apps := slices.DeleteFunc(resp.GetApps(), func(a *pb.App) bool { return !chosen(a.GetName()) })
	queues, err := listed(ctx, c, func(q capability.QueueName) bool { return chosen(q.Database) })
	if err == nil && len(apps)+len(queues) == 0 && !c.Bool("all") {
		queues = make([]capability.QueueName, 1)
		queues[0], err = existing(ctx, c)
	}
	if err != nil {
		return err
	}
	released := 0
	for _, q := range queues {
		req := &pb.ChangeJobsRequest{Name: q.Full(), Action: pb.ChangeJobsRequest_ACTION_RELEASE, State: pb.JobState_JOB_STATE_HELD}
		changed, err := changeAll(ctx, c, req, "released")
		if err != nil {
			return fmt.Errorf("release the jobs of queue %s: %w", q, err)
		}
		released += changed
	}
	scheduled, text := []string{}, output.Count(released, "job")+" released"
	for _, a := range apps {
		resp, err := client.Ask(ctx, c, c.Schedules.ReleaseSchedules, &pb.ReleaseSchedulesRequest{App: a.GetName()})
		if err != nil {
			return fmt.Errorf("release the cron jobs of %s: %w", a.GetName(), err)
		}
		if resp.GetReleased() {
			scheduled = append(scheduled, a.GetName())
		}
	}
	if len(scheduled) > 0 {
		text += ", and the cron jobs of " + strings.Join(scheduled, ", ")
	}
	return c.IO.Result(map[string]any{"released": released, "schedules_of": scheduled}, "%s", text)
}

// Purge deletes the dead jobs of a queue, its held jobs, all its jobs, or those with the given ids.
func Purge(ctx context.Context, c *client.Client) error {
	req := &pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_PURGE, State: pb.JobState_JOB_STATE_DEAD}
	for flag, state := range map[string]pb.JobState{"all": pb.JobState_JOB_STATE_UNSPECIFIED, "held": pb.JobState_JOB_STATE_HELD} {
		if !c.Bool(flag) {
			continue
		}
		if c.Args().Len() > 1 {
			return usage.Errorf(c.Context, "--%s can't be used with the ids of jobs", flag)
		}
		req.State = state
	}
	if c.Bool("all") && c.Bool("held") {
		return usage.Errorf(c.Context, "--all and --held exclude each other")
	}
	return change(ctx, c, req, "purged")
}

func change(ctx context.Context, c *client.Client, req *pb.ChangeJobsRequest, done string) error {
	for _, given := range c.Args().Tail() {
		id, err := uuid.Parse(given)
		if err != nil {
			return usage.Errorf(c.Context, "%q is not the id of a job; `wasmatrix queue ls %s` shows them", given, c.Args().First())
		}
		req.Ids = append(req.Ids, id.String())
	}
	q, err := existing(ctx, c)
	if err != nil {
		return err
	}
	req.Name = q.Full()
	changed, err := changeAll(ctx, c, req, done)
	switch missed := len(req.GetIds()) - changed; {
	case err != nil:
		return err
	case missed > 0 && req.GetAction() == pb.ChangeJobsRequest_ACTION_RETRY:
		return rpc.Errorf(rpc.InvalidRequest, "%d of %d jobs were not retried: they are due, running or not in queue %s; "+
			"see `wasmatrix queue ls %[3]s`", missed, len(req.GetIds()), q)
	case missed > 0:
		c.IO.Note("%d of %d jobs were not in the queue", missed, len(req.GetIds()))
	case changed == 0 && req.GetState() == pb.JobState_JOB_STATE_DEAD && req.GetAction() == pb.ChangeJobsRequest_ACTION_PURGE:
		c.IO.Note("queue %s has no dead jobs; --all also deletes those that wait or run", q)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]any{"queue": q.String(), done: changed})
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s  %s %s\n", q, output.Count(changed, "job"), done)
	return err
}

// changeAll repeats a request until no job is left, and returns how many it has changed.
func changeAll(ctx context.Context, c *client.Client, req *pb.ChangeJobsRequest, done string) (changed int, _ error) {
	progress := c.IO.Progress()
	defer progress.End()
	for {
		resp, err := client.Ask(ctx, c, c.Data.ChangeJobs, req)
		if changed += int(resp.GetChanged()); err != nil || !resp.GetMore() {
			return changed, err
		}
		progress.Show("%d jobs %s", changed, done)
	}
}
