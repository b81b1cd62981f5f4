package web

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// longestCell is how much of a value a list of rows shows, in bytes.
const longestCell = 200

// comparisons are those of the filter, by their names. Those with two parameters match a value
// both as a number and as text.
var comparisons = map[string]string{
	"=": "%s IN (?, ?)", "≠": "(%s IN (?, ?)) IS NOT 1", "<": "%s < ?", ">": "%s > ?",
	"contains": "instr(lower(%s), lower(?))", "is null": "%s IS NULL",
}

// table is a table or a view of SQLite. Its statements contain only names from the schema, quoted.
type table struct {
	*database
	name    string
	columns []tableColumn
	keys    []string // what identifies a row, as SQL; none for a view
}

type tableColumn struct {
	name, declared      string
	required, generated bool
	naming              bool // it is part of a primary key other than the rowid
	untyped             bool // SQLite stores text and numbers in it as they come
}

func (v *visit) table() (*table, error) {
	d, err := v.database()
	if err != nil {
		return nil, err
	}
	return d.table(v.query.Get("table"))
}

func (d *database) table(name string) (*table, error) {
	found, err := d.run(`SELECT c.name, c.type, c."notnull", c.hidden, c.pk, t.wr, t.type = 'view',
		c.pk AND EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk'), t.strict OR upper(c.type) != 'ANY'
		FROM pragma_table_list(?1) t, pragma_table_xinfo(?1) c WHERE c.hidden != 1 ORDER BY c.cid`, textValue(name))
	if len(found.rows) == 0 {
		return nil, cmp.Or[error](err, rpc.Errorf(rpc.InvalidRequest, "the database has no table %q", name))
	}
	t, rowids := &table{database: d, name: name}, []string{"rowid", "_rowid_", "oid"}
	for _, c := range found.rows {
		t.columns = append(t.columns, tableColumn{
			name: csvfile.Text(c[0]), declared: csvfile.Text(c[1]), required: c[2].Int != 0, generated: c[3].Int != 0,
			naming: c[7].Int != 0, untyped: csvfile.IsAnyType(csvfile.Text(c[1])) && c[8].Int != 0,
		})
		rowids = slices.DeleteFunc(rowids, func(id string) bool { return strings.EqualFold(id, csvfile.Text(c[0])) })
	}
	slices.SortFunc(found.rows, func(x, y []capability.Value) int { return cmp.Compare(x[4].Int, y[4].Int) })
	for _, c := range found.rows {
		if c[4].Int != 0 {
			t.keys = append(t.keys, sqltext.Identifier(csvfile.Text(c[0])))
		}
	}
	if withoutRowid, view := found.rows[0][5].Int != 0, found.rows[0][6].Int != 0; !withoutRowid && !view && len(rowids) > 0 {
		t.keys = rowids[:1]
	}
	return t, nil
}

func (t *table) names() (all []string) {
	for _, c := range t.columns {
		all = append(all, c.name)
	}
	return all
}

// selecting begins a query for the keys, and for each column in an expression.
func (t *table) selecting(expression string) string {
	all := slices.Clone(t.keys)
	for _, name := range t.names() {
		all = append(all, fmt.Sprintf(expression, sqltext.Identifier(name)))
	}
	return "SELECT " + strings.Join(all, ", ") + " FROM " + sqltext.Identifier(t.name) + " WHERE "
}

// byKeys compares the keys with parameters.
func (t *table) byKeys(operator string) string {
	return "(" + strings.Join(t.keys, ", ") + ") " + operator + " (?" + strings.Repeat(", ?", len(t.keys)-1) + ")"
}

// filter returns the condition that the address asks for.
func (t *table) filter(query url.Values) (condition string, args []capability.Value) {
	n, comparison, text := slices.Index(t.names(), query.Get("column")), comparisons[query.Get("is")], query.Get("value")
	parameters := strings.Count(comparison, "?")
	if n < 0 || comparison == "" || parameters > 0 && text == "" {
		return "1", nil
	}
	args = []capability.Value{textValue(text), textValue(text)}
	if number, exact := csvfile.Number(text); exact && t.columns[n].untyped && query.Get("is") != "contains" {
		args[0] = number
	}
	return fmt.Sprintf(comparison, sqltext.Identifier(t.columns[n].name)), args[:parameters]
}

// chooseDatabase is like choose. An app may have too many Durable Objects for a form.
func (v *visit) chooseDatabase() (g.Node, error) {
	all, err := ask(v, v.s.cfg.Data.ListDatabases, &pb.ListDatabasesRequest{})
	var stores []string
	classes := v.classes()
	for _, d := range all.GetDatabases() {
		if _, _, isObject := objectOf(classes, d); isObject {
			continue
		}
		if v.owns(d.GetName()) || d.GetOwner() == v.app.GetName() && !fact.NamedAfter(d.GetOwner(), d.GetName()) {
			stores = append(stores, d.GetProviderId()+"/"+d.GetName())
		}
	}
	others := v.choose("Database",
		append(stores, v.grantedStores(capability.TypeSQL, func(string) string { return v.app.GetName() })...))
	if others != nil && len(classes) > 0 {
		others = g.Group{others, h.P(link("./objects", "Durable Objects"))}
	}
	return others, err
}

func showTables(v *visit) (g.Node, error) {
	others, err := v.chooseDatabase()
	if err == nil && others == nil && len(v.classes()) > 0 {
		return showObjects(v)
	}
	if err != nil || others == nil {
		return g.If(err == nil, empty("The app has no database.")), err
	}
	d, err := v.database()
	if err != nil {
		return others, err
	} else if d.dialect != capability.SQLite {
		return g.Group{others, empty("The tables of a database on another server can’t be browsed."), sqlForm(v)}, nil
	}
	found, err := d.run(`SELECT tbl_name, group_concat(sql || ';', char(10)) FROM sqlite_schema WHERE tbl_name NOT GLOB 'sqlite_*'
		GROUP BY tbl_name COLLATE NOCASE ORDER BY tbl_name GLOB 'wasmatrix_*' OR tbl_name GLOB '_*', tbl_name`)
	var chips, chosen g.Group
	for _, row := range found.rows {
		name := csvfile.Text(row[0])
		current := chosen == nil && cmp.Or(v.query.Get("table"), name) == name
		if chips = append(chips, link(v.at("tables", "table", name), g.If(current, h.Aria("current", "page")),
			foreign(name))); current {
			var page g.Node
			page, err = showTable(v, d, name)
			chosen = g.Group{
				page, card("schema", "Schema", preformatted(csvfile.Text(row[1])), h.P(link(v.at("dump"), "Export the database"))),
			}
		}
	}
	return g.Group{others, h.Nav(h.Class("chips tables"), h.Aria("label", "Tables"), chips), chosen, sqlForm(v)}, err
}

// inTable is like at, and keeps the table with its filter, its sorting and its page.
func (v *visit) inTable(page string, pairs ...string) string {
	var kept []string
	for _, name := range []string{"table", "column", "is", "value", "sort", "down", "page"} {
		kept = append(kept, name, v.query.Get(name))
	}
	return v.at(page, append(kept, pairs...)...)
}

// showTable doesn't count the rows, which would read them all.
func showTable(v *visit, d *database, name string) (g.Node, error) {
	t, err := d.table(name)
	if err != nil {
		return nil, err
	}
	q, page := v.query, question{values: v.query}.page()
	q.Set("table", name)
	condition, args := t.filter(q)
	order, direction := "ASC", "ascending"
	if q.Has("down") {
		order, direction = "DESC", "descending"
	}
	if slices.Contains(t.names(), q.Get("sort")) {
		condition += " ORDER BY " + sqltext.Identifier(q.Get("sort")) + " " + order
	}
	shorten := fmt.Sprintf("iif(octet_length(%%[1]s) > %d, substr(%%[1]s, 1, %[1]d), %%[1]s)", longestCell+1)
	found, err := d.run(fmt.Sprint(t.selecting(shorten), condition, " LIMIT ", perPage+1, " OFFSET ", (page-1)*perPage), args...)
	heads := g.Map(t.names(), func(column string) g.Node {
		sorted, down := column == q.Get("sort"), ""
		if sorted && !q.Has("down") {
			down = "1"
		}
		return th(g.If(sorted, h.Aria("sort", direction)),
			link(v.inTable("tables", "sort", column, "down", down, "page", ""), foreign(column)))
	})
	row := func(values []capability.Value) g.Node {
		edit := v.inTable("row", "row", hex.EncodeToString(encoded(values[:len(t.keys)])))
		return h.Tr(g.If(t.keys != nil, h.Td(link(edit, "Edit"))), g.Map(values[len(t.keys):], valueCell))
	}
	return card("rows", "Table "+plain(name),
		filterForm(hidden("in", q.Get("in")), hidden("table", name),
			g.Map([]string{"sort", "down"}, func(kept string) g.Node { return g.If(q.Has(kept), hidden(kept, q.Get(kept))) }),
			selection("column", "Where", q.Get("column"), t.names()...),
			selection("is", "is", cmp.Or(q.Get("is"), "="), slices.Sorted(maps.Keys(comparisons))...),
			textField("value", "value", q.Get("value"), h.ID("q")), h.Button(g.Text("Filter"))),
		scrolling(rows(found.rows[:min(len(found.rows), perPage)], row, g.If(t.keys != nil, th(classed("unseen", "action"))), heads)),
		g.If(len(found.rows) == 0 && err == nil, empty("No rows.")),
		controls(g.If(page > 1, link(v.inTable("tables", "page", strconv.Itoa(page-1)), h.Rel("prev"), "Previous")),
			g.If(len(found.rows) > perPage, link(v.inTable("tables", "page", strconv.Itoa(page+1)), h.Rel("next"), "Next")),
			g.If(t.keys != nil, link(v.inTable("row"), "New row")), link(v.inTable("csv"), "Export as CSV"))), err
}

// exportTable sends the rows of a filter. It reads them in parts, since a result has a limit.
func exportTable(v *visit) (g.Node, error) {
	t, err := v.table()
	if err != nil {
		return nil, err
	}
	condition, args := t.filter(v.query)
	return v.download(t.name+".csv", "", func(to io.Writer) error {
		var last []capability.Value
		for limit, sent := 4096, 0; ; {
			rest := fmt.Sprint(" ORDER BY ", strings.Join(t.keys, ", "), " LIMIT ", limit)
			if t.keys == nil {
				rest = fmt.Sprint(" LIMIT ", limit, " OFFSET ", sent)
			} else if sent > 0 {
				rest = " AND " + t.byKeys(">") + rest
			}
			part, err := t.run(t.selecting("%s")+condition+rest, slices.Concat(args, last)...)
			if part.GetErrorStatus() == capability.Exhausted.String() && limit > 1 {
				limit /= 8
				continue
			}
			var values capability.Values
			for _, row := range part.rows {
				values = append(values, encoded(row[len(t.keys):])...)
			}
			style := csvfile.ForSpreadsheets
			style.BOM, style.NoHeader = sent == 0, sent > 0
			err = cmp.Or(err, csvfile.Write(to, t.names(), values, style))
			if err != nil || len(part.rows) < limit {
				return err
			}
			last, sent = part.rows[limit-1][:len(t.keys)], sent+limit
		}
	})
}
