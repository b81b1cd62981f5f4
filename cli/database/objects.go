package database

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ObjectsAtOnce is how many Durable Objects a command reads or deletes in parallel.
const ObjectsAtOnce = 16

// ObjectsOf returns the databases that belong to the objects of a class.
func ObjectsOf(all []*pb.Database, class fact.Class) (some []*pb.Database) {
	for _, d := range all {
		if _, ok := class.ID(d.GetName()); ok && d.GetProviderId() == capability.TypeSQL {
			some = append(some, d)
		}
	}
	return some
}

// DeleteObjects deletes the databases of a class, and returns their number.
func DeleteObjects(ctx context.Context, c *client.Client, class fact.Class) (int, error) {
	all, err := List(ctx, c)
	if err != nil {
		return 0, err
	}
	all = ObjectsOf(all, class)
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(ObjectsAtOnce)
	for _, d := range all {
		work.Go(func() error {
			return c.Persist(ctx, func(ctx context.Context) error {
				_, err := c.Data.DeleteDatabase(ctx, &pb.DeleteDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName()})
				return err
			})
		})
	}
	return len(all), work.Wait()
}
