package queue

import (
	"context"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// find returns the queue that the first argument means, and whether it has had jobs or has workers.
// A name without an app means the only queue of that name, in whichever app.
func find(ctx context.Context, c *client.Client) (q capability.QueueName, known bool, err error) {
	given := c.Args().First()
	if given == "" {
		return q, false, usage.Errorf(c.Context, "QUEUE is missing")
	}
	if q, err = capability.ParseQueue("", given); err != nil {
		return q, false, usage.Errorf(c.Context, "%s", err)
	}
	fits := func(other capability.QueueName) bool { return other == q || other.Name == given }
	found, err := listed(ctx, c, fits)
	if err == nil && len(found) == 0 { // a worker that has just started may not have asked for jobs yet
		found, err = worked(ctx, c, fits)
	}
	switch {
	case err != nil || len(found) == 0:
		return q, false, err
	case len(found) == 1:
		return found[0], true, nil
	}
	var names []string
	for _, one := range found {
		names = append(names, one.Full())
	}
	return q, false, rpc.Errorf(rpc.InvalidRequest, "several queues have the name %s; choose one of %s", given,
		strings.Join(names, ", "))
}

// existing is like find, and returns an error for an unknown queue.
func existing(ctx context.Context, c *client.Client) (capability.QueueName, error) {
	q, known, err := find(ctx, c)
	if err == nil && !known {
		err = rpc.Errorf(rpc.InvalidRequest, "there is no queue %s; `wasmatrix queue ls` lists all", q)
	}
	return q, err
}

func listed(ctx context.Context, c *client.Client, fits func(capability.QueueName) bool) (found []capability.QueueName, _ error) {
	resp, err := client.Ask(ctx, c, c.Data.ListQueues, &pb.ListQueuesRequest{})
	for _, one := range resp.GetQueues() {
		if q, err := capability.ParseQueue("", one.GetName()); err == nil && fits(q) {
			found = append(found, q)
		}
	}
	return found, err
}

func worked(ctx context.Context, c *client.Client, fits func(capability.QueueName) bool) (found []capability.QueueName, _ error) {
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{})
	if err != nil {
		return nil, err
	}
	for _, i := range list.Instances {
		q, err := capability.ParseQueue(i.GetSpec().GetApp(), i.GetSpec().GetQueue())
		if err == nil && fact.Live(i.GetStatus()) && fits(q) && !slices.Contains(found, q) {
			found = append(found, q)
		}
	}
	return found, nil
}
