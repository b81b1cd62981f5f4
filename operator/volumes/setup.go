package volumes

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// IsSetUp reports whether a step with unless-exists would be skipped. owner is the process whose
// volume it uses.
func IsSetUp(ctx context.Context, c Cluster, app string, step, owner *pb.InstanceSpec) (bool, error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	d, file := &disk{cluster: c, spec: owner, app: app}, step.GetUnlessExists()
	if err := d.mount(ctx, 0); err != nil {
		return false, err
	}
	if unfinished, err := d.setUps(ctx).IsUnfinished(ctx, fact.StepName(step), file); unfinished || err != nil {
		return false, err
	}
	if exists, err := d.root.Has(d.resolve(file)); exists || err != nil {
		return exists, err
	}
	known := shipped{}
	err := (&disk{cluster: c, spec: step}).describe(ctx, known, []string{file})
	return known[file] != nil, err
}

// KeepData keeps an unfinished step from repeating its set-up on a database that a user has filled.
// A step notices that by itself, unless it has lost its host and no guest has started since.
func KeepData(ctx context.Context, c Cluster, database string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	all, err := c.data().ListDatabases(ctx, &pb.ListDatabasesRequest{})
	for _, d := range all.GetDatabases() {
		if err == nil && capability.IsVolume(d.GetProviderId(), d.GetName()) && fact.AppOf(d.GetName()) == fact.AppOf(database) {
			err = volume.SetUps{Run: restore.Connect(ctx, c.data(), capability.TypeSQL, d.GetName())}.KeepUnsettled(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("%s has the new data, but a step with unless-exists that was interrupted may set it up again; "+
			"repeat the command before the next deploy: %w", database, err)
	}
	return nil
}

func (d *disk) setUps(ctx context.Context) volume.SetUps {
	return volume.SetUps{Run: d.tables(ctx), Writer: d.writer, Catalog: d.catalog, Path: d.spec.GetVolume()}
}
