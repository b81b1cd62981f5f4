package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// shownResults limits the rows that a page shows for a statement.
const shownResults = 500

// database is a user's connection. It ends with the request, which rolls back its transaction.
type database struct {
	stream  pb.DataService_UseDatabaseClient
	dialect capability.Dialect
	writes  bool
}

// result is that of a statement.
type result struct {
	*pb.UseDatabaseResponse
	rows [][]capability.Value
}

func (v *visit) database() (*database, error) {
	d := &database{}
	provider, name := v.store()
	return d, rpc.Persist(v.ctx, electionTimeout, func(context.Context) (err error) {
		if d.stream, err = v.s.cfg.Data.UseDatabase(v.ctx); err != nil {
			return err
		}
		first, err := d.ask(&pb.UseDatabaseRequest{ProviderId: provider, Database: name})
		d.dialect = capability.Dialect(first.GetDialect())
		return err
	})
}

func (d *database) ask(req *pb.UseDatabaseRequest) (*pb.UseDatabaseResponse, error) {
	_ = d.stream.Send(req) // Recv returns the reason
	return d.stream.Recv()
}

func (d *database) run(text string, args ...capability.Value) (r result, err error) {
	r.UseDatabaseResponse, err = d.ask(&pb.UseDatabaseRequest{
		Statements: []string{text}, Arguments: encoded(args), ReadOnly: !d.writes,
	})
	if r.GetErrorStatus() != "" {
		err = rpc.Errorf(rpc.InvalidRequest, "%s", r.GetError())
	}
	r.rows = slices.Collect(slices.Chunk(slices.Collect(capability.Values(r.GetRows()).All()), max(1, len(r.GetColumns()))))
	return r, err
}

func encoded(values []capability.Value) (all capability.Values) {
	for _, v := range values {
		all = all.Append(v)
	}
	return all
}

func textValue(text string) capability.Value {
	return capability.Value{Kind: capability.Text, Bytes: []byte(text)}
}

func valueCell(v capability.Value) g.Node {
	return h.Td(either(v.Kind == capability.Null, classed("muted", "NULL"), foreignCode(shortened(csvfile.Text(v), longestCell))))
}

// scrolling returns a table that keeps its columns on a narrow screen.
func scrolling(content g.Node) g.Node {
	return h.Div(h.Class("grid"), h.Role("group"), h.Aria("label", "Rows"), h.TabIndex("0"), h.Table(content))
}

func showSQL(v *visit) (g.Node, error) { return sqlForm(v), nil }

func sqlForm(v *visit) g.Node {
	_, name := v.store()
	return card("sql", "SQL in "+plain(name), form(v.at("sql"), textArea("sql", "Statements", v.field("sql"), 3, h.Required()),
		button("run", "Run"), button("csv", "Export the result as CSV")))
}

// runSQL asks before the first statement that the database says would change something.
func runSQL(v *visit) (g.Node, error) {
	page := g.Group{sqlForm(v)}
	d, err := v.database()
	if err != nil {
		return page, err
	}
	if d.dialect == capability.SQLite { // as in sqlite3 and `wasmatrix sql`
		if _, err := d.run(capability.NoForeignKeys); err != nil {
			return page, err
		}
	}
	d.writes = v.field("confirmed") != ""
	var r result
	var results []result
	for _, s := range sqltext.Split(string(d.dialect), v.field("sql")) {
		if r, err = d.run(s.Text); r.GetErrorStatus() == capability.PermissionDenied.String() && !d.writes {
			return v.unconfirmed("Change the database?", v.at("tables"), preformatted(v.field("sql"))), nil
		} else if err != nil {
			return page, fmt.Errorf("line %d: %w", s.Line, err)
		}
		page, results = append(page, resultCard(len(results), r)), append(results, r)
	}
	if r.GetInTransaction() {
		return sqlForm(v), rpc.Errorf(rpc.InvalidRequest, "the transaction has no COMMIT, so it was rolled back")
	}
	if v.field("do") == "csv" {
		return v.download("result.csv", "", func(to io.Writer) error {
			style := csvfile.ForSpreadsheets
			for _, r := range results {
				if err := csvfile.Write(to, r.GetColumns(), r.GetRows(), style); err != nil {
					return err
				}
				style.BOM = false
			}
			return nil
		})
	}
	return page, nil
}

func resultCard(n int, r result) g.Node {
	id := fmt.Sprint("result-", n)
	if len(r.GetColumns()) == 0 {
		return card(id, fmt.Sprintf("Statement %d, changed rows: %d", n+1, r.GetChanges()))
	}
	row := func(values []capability.Value) g.Node { return h.Tr(g.Map(values, valueCell)) }
	return card(id, fmt.Sprintf("Statement %d, rows: %s", n+1, count(len(r.rows))),
		scrolling(rows(r.rows[:min(len(r.rows), shownResults)], row,
			g.Map(r.GetColumns(), func(name string) g.Node { return th(foreign(name)) }))),
		g.If(len(r.rows) > shownResults, empty("These are the first ", shownResults, ". The export has all.")))
}

func exportDatabase(v *visit) (g.Node, error) {
	provider, name := v.store()
	stream, err := v.s.cfg.Data.DumpDatabase(v.ctx, &pb.DumpDatabaseRequest{ProviderId: provider, Database: name})
	if err != nil {
		return nil, err
	}
	piece, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	return v.download(name+".db", "", func(to io.Writer) error {
		for ; err == nil; piece, err = stream.Recv() {
			if _, err := to.Write(piece.GetData()); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
}
