package sqlshell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// insertBytes is the size of the statements of an import. SQLite needs many times as much memory
// to compile one.
const insertBytes = 64 << 10

// Imported is the JSON output of an import.
type Imported struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	Table      string `json:"table"`
	Created    bool   `json:"created"` // the table
	Rows       int    `json:"rows"`
	EmptyRows  int    `json:"empty_rows"` // which were skipped
}

// importer adds the rows of a CSV file to a table, in one transaction.
type importer struct {
	*shell

	file   *csvfile.File
	table  table
	result Imported
	sent   int // rows
	// orphans counts the rows without a parent before an import that runs without foreign keys.
	orphans *int64
}

// Import adds the rows of a CSV file to the table of the command line, or none of them.
func Import(ctx context.Context, c *client.Client, content io.ReaderAt, size int64, o csvfile.Options) error {
	_, missing, err := database.LookUp(ctx, c)
	if err != nil {
		return err
	}
	o.Guards = guardsOf(c)
	file, err := csvfile.Open(content, size, o) // before the transaction, which makes other writers wait
	if err != nil {
		return invalid(err)
	}
	name := c.Args().First()
	im := &importer{shell: &shell{client: c, database: name, checksKeys: true}, file: file, table: table{name: c.Args().Get(1)}}
	im.result = Imported{ProviderID: c.String("provider"), Name: name, Table: im.table.name, EmptyRows: file.EmptyRows}
	if err := im.connect(ctx); err != nil {
		return err
	}
	defer im.disconnect() // which rolls back
	if err := im.insertAll(ctx); err != nil {
		return fmt.Errorf("%w; nothing was imported", err)
	}
	if err := im.commit(ctx); err != nil {
		return err
	}
	if missing != "" {
		c.IO.Note("before this command: %s", missing)
	}
	return im.report()
}

// guardsOf returns what --spreadsheet says about the apostrophes before formulas.
func guardsOf(c *client.Client) csvfile.Guards {
	switch {
	case c.Bool("spreadsheet"):
		return csvfile.Added
	case c.IsSet("spreadsheet"):
		return csvfile.Data
	}
	return csvfile.Unclear
}

// invalid gives a mistake in the file its code.
func invalid(err error) error { return rpc.Errorf(rpc.InvalidRequest, "%w", err) }

// query runs statements, and returns the rows of the last one and the changes of all.
func (im *importer) query(ctx context.Context, statements ...string) (rows [][]capability.Value, changes int, err error) {
	var batch []sqltext.Statement
	for _, text := range statements {
		batch = append(batch, sqltext.Statement{Text: text})
	}
	err = im.run(ctx, batch, func(_ string, r *pb.UseDatabaseResponse) error {
		rows, changes = rowsOf(r), changes+int(r.GetChanges())
		return nil
	})
	if lost, ok := errors.AsType[*lostConnection](err); ok {
		err = lost.cause // the caller knows what that means for the rows
	}
	return rows, changes, err
}

// rejected reports whether SQLite has refused a statement, and the transaction can go on.
func (im *importer) rejected(err error) bool {
	return rpc.CodeOf(err) == rpc.InvalidRequest && im.stream != nil && im.inTransaction
}

func (im *importer) insertAll(ctx context.Context) error {
	// A row may refer to a later one, so foreign keys are checked at the end.
	existing, _, err := im.query(ctx, "BEGIN IMMEDIATE", "PRAGMA defer_foreign_keys = ON", im.table.columnsQuery())
	if err != nil {
		return err
	}
	if im.result.Created = len(existing) == 0; im.result.Created {
		if err = im.table.design(im.file); err == nil {
			_, _, err = im.query(ctx, im.table.definition())
		}
	} else if err = im.table.match(im.file, existing); err == nil {
		err = im.avoidCascades(ctx)
	}
	if err != nil {
		return err
	}
	progress := im.client.IO.Progress()
	defer progress.End()
	err = im.inBatches(im.table.tuple, func(rows []sqltext.Statement) error {
		progress.Show("importing into %s: %s", im.table.name, output.Count(im.sent, "row"))
		im.sent += len(rows)
		return im.insert(ctx, rows)
	})
	if err != nil {
		return err
	}
	return im.checkOrphans(ctx)
}

// avoidCascades turns foreign keys off if an insert may replace or delete rows. Like sqlite3, the
// import then keeps the rows that refer to those.
func (im *importer) avoidCascades(ctx context.Context) error {
	found, _, err := im.query(ctx, "SELECT 1 FROM sqlite_schema WHERE (type = 'trigger' OR sql LIKE '%REPLACE%') "+
		"AND tbl_name = "+csvfile.Quote(im.table.name)+" COLLATE NOCASE")
	if len(found) == 0 {
		return err
	}
	found, _, err = im.query(ctx, capability.NoForeignKeys, im.orphansQuery())
	if err == nil {
		im.orphans = &found[0][0].Int
	}
	return err
}

// orphansQuery counts the rows without a parent in the table, and in those that refer to it.
func (im *importer) orphansQuery() string {
	return fmt.Sprintf(`WITH related AS MATERIALIZED (SELECT name FROM sqlite_schema AS s WHERE type = 'table' AND
		(name = %s COLLATE NOCASE OR EXISTS (SELECT 1 FROM pragma_foreign_key_list(s.name) WHERE "table" = %[1]s COLLATE NOCASE)))
		SELECT count(*) FROM related, pragma_foreign_key_check(related.name)`, csvfile.Quote(im.table.name))
}

// checkOrphans returns an error if an import without foreign keys has violated one.
func (im *importer) checkOrphans(ctx context.Context) error {
	if im.orphans == nil {
		return nil
	}
	found, _, err := im.query(ctx, im.orphansQuery())
	if err != nil || found[0][0].Int <= *im.orphans {
		return err
	}
	if err := im.findOrphan(ctx); err != nil {
		return err
	}
	return rpc.Errorf(rpc.InvalidRequest, "FOREIGN KEY constraint failed: a trigger or ON CONFLICT REPLACE of table %q would leave "+
		"%s without a parent; keep the keys of the rows that the file replaces",
		im.table.name, output.Count(int(found[0][0].Int-*im.orphans), "row"))
}

// inBatches reads the file, and calls each with as many rows as belong into one statement.
func (im *importer) inBatches(tuple func([]csvfile.Field) (string, error), each func([]sqltext.Statement) error) error {
	var batch []sqltext.Statement
	size := 0
	for row, err := range im.file.Rows() {
		text := ""
		if err == nil {
			text, err = tuple(row)
		}
		if err != nil {
			return invalid(err)
		}
		if size += len(text); size > insertBytes && len(batch) > 0 {
			if err := each(batch); err != nil {
				return err
			}
			batch, size = batch[:0], len(text)
		}
		batch = append(batch, sqltext.Statement{Text: text, Line: row[0].Line})
	}
	if len(batch) == 0 {
		return nil
	}
	return each(batch)
}

func values(rows []sqltext.Statement) string {
	tuples := make([]string, len(rows))
	for n, row := range rows {
		tuples[n] = row.Text
	}
	return "VALUES " + strings.Join(tuples, ",")
}

// insert inserts rows with one statement. If SQLite rejects it, each half is tried by itself, until
// the row is found.
func (im *importer) insert(ctx context.Context, rows []sqltext.Statement) error {
	statement := im.table.insertInto() + values(rows)
	if len(statement) > maxStatement {
		return rpc.Errorf(rpc.ResourceExhausted, "line %d: the row is larger than %s",
			rows[0].Line, output.Size(capability.MaxStatement))
	}
	_, changes, err := im.query(ctx, "SAVEPOINT rows", statement, "RELEASE rows")
	switch {
	case err == nil:
		im.result.Rows += changes
		return nil
	case len(rows) == 1:
		return fmt.Errorf("line %d: %w", rows[0].Line, err)
	case !im.rejected(err):
		return fmt.Errorf("lines %d to %d: %w", rows[0].Line, rows[len(rows)-1].Line, err)
	}
	if _, _, err := im.query(ctx, "ROLLBACK TO rows", "RELEASE rows"); err != nil { // ON CONFLICT FAIL keeps earlier rows
		return err
	}
	if err := im.insert(ctx, rows[:len(rows)/2]); err != nil {
		return err
	}
	return im.insert(ctx, rows[len(rows)/2:])
}

func (im *importer) commit(ctx context.Context) error {
	_, _, err := im.query(ctx, "COMMIT")
	switch {
	case err == nil:
		return nil
	case im.stream == nil || rpc.CodeOf(err) == rpc.Timeout:
		return fmt.Errorf("%w; either all rows were imported or none: count them before you try again", err)
	case im.rejected(err):
		if orphan := im.findOrphan(ctx); orphan != nil {
			err = orphan
		}
	}
	return fmt.Errorf("%w; nothing was imported", err)
}

// findOrphan returns an error for a row of the file that violates a foreign key, if there is one.
func (im *importer) findOrphan(ctx context.Context) error {
	rows, _, err := im.query(ctx, im.table.keysQuery())
	for _, key := range im.table.keys(rows) {
		err = im.inBatches(key.tuple, func(rows []sqltext.Statement) error {
			found, _, err := im.query(ctx, key.orphanQuery(values(rows)))
			if err == nil && len(found) > 0 {
				err = key.violation(found[0])
			}
			return err
		})
		if err != nil {
			break
		}
	}
	return err
}

func (im *importer) report() error {
	r, out := im.result, im.client.IO
	for _, note := range im.file.Notes {
		out.Note("%s", note)
	}
	if r.Rows < im.sent {
		out.Note("a trigger or an ON CONFLICT clause has handled or dropped %s", output.Count(im.sent-r.Rows, "more row"))
	}
	if out.JSON {
		return output.JSON(out.Out, r)
	}
	text := fmt.Sprintf("imported %s into %s", output.Count(r.Rows, "row"), r.Table)
	if r.EmptyRows > 0 {
		text += ", and skipped " + output.Count(r.EmptyRows, "empty row")
	}
	if r.Created {
		text = escaped(im.table.definition(), "") + ";\n" + text
	}
	_, err := fmt.Fprintln(out.Out, escaped(text, "\n"))
	return err
}
