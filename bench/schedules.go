package main

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// manySchedules measures how late the last of many runs is that are due in the same second. It
// takes the end of guests that exit at once, since a run's start is noted before its guest exists.
func manySchedules(b *bench) {
	const count = 1000
	c := b.formed(3)
	hash, client := b.warm(c, b.small()), b.dial(c.Leader())
	for n, kind := range []struct {
		what string
		keep bool
	}{
		{"1,000 schedules due in the same second, until the last has run", false},
		{"the same with `--on-partition keep`", true},
	} {
		name, due := fmt.Sprint("job", n), time.Now().UTC().Add(70*time.Second).Truncate(time.Minute)
		req := &pb.StartInstanceRequest{Spec: &pb.InstanceSpec{
			Name: name, ModuleHash: hash, MemoryLimitBytes: mib, KeepsSchedule: kind.keep, Schedule: due.Format("4 15 * * *"),
		}}
		for range count {
			req.InstanceIds = append(req.InstanceIds, uuid.Must(uuid.NewV7()).String())
		}
		ctx, cancel := context.WithDeadline(context.Background(), due)
		resp, err := client.StartInstance(ctx, req)
		cancel()
		if err != nil || len(resp.GetInstances()) != count {
			b.Fatalf("start the schedules: %v, %v", resp.GetFailures(), err)
		}
		settle(time.Until(due) + 3*time.Second) // asking sooner would take CPU from the runs
		var late time.Duration
		rig.Wait(b, "all runs", patience, func() error {
			var all []api.Instance
			c.Any().JSON(&all, "ps", "--name", name)
			for _, i := range all {
				if i.ScheduledRuns.Succeeded != 1 {
					return fmt.Errorf("the runs of %s are %+v", i.InstanceID, i.ScheduledRuns)
				}
				late = max(late, i.ScheduledRuns.LastFinishedAt.Sub(due))
			}
			return rig.Want("schedules", len(all), count)
		})
		report(b, kind.what, late, 2*time.Second, "")
	}
}
