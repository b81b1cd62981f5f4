package data

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestSummariesShareTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all summaries
		for n, step := range []struct {
			bytes       int
			hangs, kept bool
		}{{bytes: summariesBytes / 2, kept: true}, {bytes: summariesBytes / 2}, {kept: true}, {hangs: true}, {}} {
			d := &pb.DatabaseComparison{Now: &pb.DatabaseSummary{}, Then: &pb.DatabaseSummary{}}
			err := all.add(t.Context(), d, func(ctx context.Context) error {
				if d.Now.Migrations = []string{strings.Repeat("m", step.bytes)}; step.hangs {
					<-ctx.Done()
				}
				return ctx.Err()
			})
			if kept := len(d.GetNow().GetMigrations()) > 0; err != nil || kept != step.kept {
				t.Errorf("database %d has a summary: %v, %v", n, kept, err)
			}
		}
	})
}
