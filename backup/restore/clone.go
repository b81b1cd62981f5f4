package restore

import (
	"context"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// DropWaitingJobs deletes the jobs that wait or run.
const DropWaitingJobs = "DELETE FROM wasmatrix_jobs WHERE state != 'dead'"

// AdaptClone removes from a database of a clone what belongs to the original.
func AdaptClone(ctx context.Context, data pb.DataServiceClient, r *pb.Restore, providerID, name string) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	run := Connect(ctx, data, providerID, name)
	ifAny := func(query, change string) error {
		found, err := run(ctx, capability.Statement{Text: query})
		if len(found.Rows) > 0 {
			_, err = run(ctx, capability.Statement{Text: change})
		}
		return err
	}
	switch {
	case name == r.GetApp() && !r.GetWithJobs():
		err = ifAny("PRAGMA table_info(wasmatrix_jobs)", DropWaitingJobs)
	case name == capability.CatalogOf(r.GetApp()):
		err = volume.MoveCatalog(ctx, run, r.GetSource(), r.GetApp())
	case r.GetWithoutAlarms() && providerID == capability.TypeSQL && strings.HasSuffix(name, fact.ObjectEnding):
		err = ifAny("SELECT 1 FROM pragma_user_version, pragma_application_id WHERE user_version OR application_id",
			"BEGIN IMMEDIATE; PRAGMA application_id = 0; PRAGMA user_version = 0; COMMIT")
	}
	if err != nil {
		return fmt.Errorf("adapt database %s: %w", name, err)
	}
	return nil
}
