package migrate

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Run runs a statement. All calls use one connection.
type Run func(capability.Statement) (capability.Result, error)

// rows runs a statement with arguments, and returns its rows with all values as text.
func (run Run) rows(text string, args ...string) (all [][]string, err error) {
	statement := capability.Statement{Text: text}
	for _, arg := range args {
		statement.Args = statement.Args.Append(capability.Value{Kind: capability.Text, Bytes: []byte(arg)})
	}
	result, err := run(statement)
	if err != nil {
		return nil, err
	}
	var row []string
	for v := range result.Rows.All() {
		text := string(v.Bytes)
		if v.Kind == capability.Integer {
			text = strconv.FormatInt(v.Int, 10)
		}
		if row = append(row, text); len(row) == len(result.Columns) {
			all, row = append(all, row), nil
		}
	}
	return all, nil
}

// column returns the first value of each row.
func (run Run) column(text string, args ...string) (all []string, err error) {
	rows, err := run.rows(text, args...)
	for _, row := range rows {
		all = append(all, row[0])
	}
	return all, err
}

// do runs statements without arguments until one fails.
func (run Run) do(texts ...string) error {
	for _, text := range texts {
		if _, err := run(capability.Statement{Text: text}); err != nil {
			return err
		}
	}
	return nil
}

// columnsOf returns the names of a table's columns, or none if it doesn't exist.
func (run Run) columnsOf(name string) ([]string, error) {
	return run.column("SELECT name FROM pragma_table_info(?)", name)
}

// quote returns a name for use in a statement.

// Failure is an error that another attempt would not help. Nothing was changed.
type Failure struct {
	Message string
	Line    uint32 // of the statement that has failed, or 0
}

func (f *Failure) Error() string { return f.Message }

func changed(m *pb.Migration) error {
	return &Failure{Message: fmt.Sprintf("migration %s has changed since it ran; restore it, and put the change into a new file",
		m.GetName())}
}

// Plan returns the migrations that have not run, and those that only another tool has recorded. It
// returns a [Failure] if a migration has changed or was renamed since it ran.
func Plan(run Run, req *pb.PlanMigrationsRequest) (*pb.PlanMigrationsResponse, error) {
	if err := run.do("BEGIN"); err != nil { // all tables are read as of one moment
		return nil, err
	}
	recorded, began, err := readRecorded(run)
	if err != nil {
		return nil, err
	}
	resp, files := &pb.PlanMigrationsResponse{Checked: true, DeployBegan: began}, req.GetMigrations()
	var ours, gone []*pb.Migration
	for _, old := range recorded {
		if m := find(files, old.GetName()); m != nil {
			ours = append(ours, m)
		} else if slices.Contains(req.GetSkipped(), old.GetName()) {
			resp.SkippedButRecorded = append(resp.SkippedButRecorded, old.GetName())
		} else {
			ours, gone = append(ours, old), append(gone, old)
		}
	}
	elsewhere, err := ranElsewhere(run, files, ours)
	if err != nil {
		return nil, err
	}
	for _, m := range files {
		if old := find(recorded, m.GetName()); old != nil && old.GetChecksum() != m.GetChecksum() {
			return nil, changed(m)
		} else if old != nil {
			continue
		}
		switch renamed := slices.IndexFunc(gone, func(old *pb.Migration) bool { return isRenamed(old, m) }); {
		case renamed >= 0:
			return nil, &Failure{Message: fmt.Sprintf("migration %s has the number or the content of %s, which has run and is "+
				"missing now; restore that file with its name", m.GetName(), gone[renamed].GetName())}
		case elsewhere[m]:
			resp.Adopted = append(resp.Adopted, m.GetName())
		default:
			resp.Pending = append(resp.Pending, m.GetName())
		}
	}
	if len(recorded)+len(resp.GetAdopted()) == 0 {
		if resp.UnrecordedTables, err = withRows(run, req.GetChangedTables()); err != nil {
			return nil, err
		}
	}
	return resp, run.do("ROLLBACK")
}

// moreNumbers matches what follows the first number of a name that begins with a date or a version.
var moreNumbers = regexp.MustCompile(`^\d+((?:[-_.T]\d+)*)(?:[-_./ Z]|$)|`)

func isRenamed(old, m *pb.Migration) bool {
	return old.GetChecksum() == m.GetChecksum() || m.GetVersion() > 0 && old.GetVersion() == m.GetVersion() &&
		moreNumbers.FindStringSubmatch(old.GetName())[1] == moreNumbers.FindStringSubmatch(m.GetName())[1]
}

// withRows returns those of some tables that exist and have rows. Their names are in lower case.
func withRows(run Run, tables []string) (filled []string, err error) {
	existing, err := run.column("SELECT name FROM sqlite_schema WHERE type = 'table'")
	for _, name := range existing {
		if !slices.Contains(tables, strings.ToLower(name)) {
			continue
		}
		if rows, err := run.rows("SELECT 1 FROM " + sqltext.Identifier(name) + " LIMIT 1"); err != nil {
			return nil, err
		} else if len(rows) > 0 {
			filled = append(filled, strings.ToLower(name))
		}
	}
	return filled, err
}

func find(all []*pb.Migration, name string) *pb.Migration {
	if n := slices.IndexFunc(all, func(m *pb.Migration) bool { return m.GetName() == name }); n >= 0 {
		return all[n]
	}
	return nil
}
