package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// MostListed is the highest --limit.
const MostListed = 1000

// List prints all queues, or the jobs of one.
func List(ctx context.Context, c *client.Client) error {
	if c.Args().Present() {
		return listJobs(ctx, c)
	}
	if c.Bool("dead") {
		return usage.Errorf(c.Context, "--dead needs a QUEUE; without it, the list shows how many dead jobs each queue has")
	}
	resp, err := client.Ask(ctx, c, c.Data.ListQueues, &pb.ListQueuesRequest{})
	if err != nil {
		return err
	}
	all := api.FromQueues(resp.GetQueues())
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	var rows [][]string
	for _, q := range all {
		row := []string{q.Name, fmt.Sprint(q.Waiting), fmt.Sprint(q.Running), fmt.Sprint(q.Dead), "", fmt.Sprint(q.Workers)}
		if q.Held > 0 {
			row[1] += fmt.Sprintf(" (%d held)", q.Held)
		}
		if q.LagSeconds >= 1 {
			row[4] = output.Lasted(time.Duration(q.LagSeconds * float64(time.Second)))
		}
		rows = append(rows, append(row, output.Size(q.SizeBytes)))
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "NAME", Least: 16}, {Heading: "WAITING"}, {Heading: "RUNNING"}, {Heading: "DEAD"}, {Heading: "LAG"},
		{Heading: "WORKERS"}, {Heading: "SIZE", Spare: 1},
	}, rows)
}

func listJobs(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "QUEUE"); err != nil {
		return err
	}
	if n := c.Int("limit"); n < 1 || n > MostListed {
		return usage.Errorf(c.Context, "--limit %d: must be between 1 and %d", n, MostListed)
	}
	q, err := existing(ctx, c)
	if err != nil {
		return err
	}
	req := &pb.ListJobsRequest{Name: q.Full(), Limit: uint32(c.Int("limit"))}
	if c.Bool("dead") {
		req.State = pb.JobState_JOB_STATE_DEAD
	}
	resp, err := client.Ask(ctx, c, c.Data.ListJobs, req)
	if err != nil {
		return err
	}
	jobs, total := api.FromJobs(resp.GetJobs()), resp.GetQueue().GetDead()
	if !c.Bool("dead") {
		total += resp.GetQueue().GetWaiting() + resp.GetQueue().GetRunning() + resp.GetQueue().GetHeld()
	}
	if len(jobs) >= c.Int("limit") && total > uint64(len(jobs)) {
		defer c.IO.Note("these are %d of %d jobs; --limit shows up to %d of each state", len(jobs), total, MostListed)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, jobs)
	}
	var rows [][]string
	now := time.Now()
	for _, j := range jobs {
		if j.State == "waiting" && j.DueAt.Sub(now) >= time.Second {
			j.State = "in " + output.Lasted(j.DueAt.Sub(now))
		}
		rows = append(rows, []string{j.ID, j.State, fmt.Sprint(j.Attempt), output.Age(j.SentAt, now), j.Data, j.LastError})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "ID"}, {Heading: "STATE"}, {Heading: "ATTEMPTS", Spare: 2}, {Heading: "AGE", Spare: 3},
		{Heading: "DATA", Least: 12, Spare: 1}, {Heading: "LAST ERROR", Least: 24},
	}, rows)
}
