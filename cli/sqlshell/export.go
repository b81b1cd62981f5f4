package sqlshell

import (
	"context"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	exportTable = "temp.wasmatrix_export"
	// exportBytes is the size that the parts of an export aim at.
	exportBytes = 4 << 20
)

// needsParts reports whether a query for CSV has failed because its rows don't fit into one answer.
func (s *shell) needsParts(statement string, r *pb.UseDatabaseResponse) bool {
	word, _ := capability.Keyword(statement)
	return s.replicated && WantsCSV(s.client) && (word == "SELECT" || word == "WITH") && !strings.Contains(statement, exportTable) &&
		rpc.Code(r.GetErrorStatus()) == rpc.ResourceExhausted
}

// exportInParts runs a query once, into a temporary table, and prints that table part by part.
func (s *shell) exportInParts(ctx context.Context, query sqltext.Statement) error {
	var last *pb.UseDatabaseResponse
	run := func(text string) error {
		return s.run(ctx, []sqltext.Statement{{Text: text, Line: query.Line}}, func(_ string, r *pb.UseDatabaseResponse) error {
			last = r
			return nil
		})
	}
	if err := run("DROP TABLE IF EXISTS " + exportTable); err != nil {
		return err
	}
	if err := run("CREATE TABLE " + exportTable + " AS " + query.Text); err != nil {
		return err
	}
	for done, count := 0, 100; ; {
		switch err := run(fmt.Sprintf("SELECT * FROM %s WHERE _rowid_ > %d LIMIT %d", exportTable, done, count)); {
		case err != nil && rpc.CodeOf(err) == rpc.ResourceExhausted && count > 1:
			count /= 2
			continue
		case err != nil:
			return err
		case len(last.GetRows()) == 0:
			return run("DROP TABLE " + exportTable)
		}
		if err := s.printCSV(last, done > 0); err != nil {
			return err
		}
		done, count = done+count, max(1, min(count*exportBytes/len(last.GetRows()), 10*count))
	}
}
