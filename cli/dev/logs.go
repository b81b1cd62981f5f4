package dev

import (
	"context"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// showComponents prints the output of all instances until ctx ends. Each line begins with the name
// of its component. names are those that are known in advance.
func showComponents(ctx context.Context, c *client.Client, names []string) error {
	printer := logs.NewPrinter(c)
	printer.AddComponents(names)
	var outputs sync.WaitGroup
	defer outputs.Wait()
	for followed := map[string]bool{}; ; retry.Pause(ctx, devSettle) {
		list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{All: true})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			c.IO.Note("can't look for new instances: %s", err)
			continue
		}
		for _, i := range list.Instances {
			app, name, ofApp := strings.Cut(i.GetSpec().GetName(), ".")
			if !ofApp || followed[i.GetInstanceId()] || i.GetRevision() == 0 { // without a revision, no node has it yet
				continue
			}
			followed[i.GetInstanceId()] = true
			printer.AddOf(app, i)
			outputs.Go(func() {
				f := &logs.Follower{Client: c, Ref: i.GetInstanceId(), Show: printer.Of(i), Remark: c.IO.Note}
				if err := f.Run(ctx); err != nil && ctx.Err() == nil {
					c.IO.Note("can't follow the output of %s: %s", name, err)
				}
			})
		}
	}
}
