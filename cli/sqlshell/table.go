package sqlshell

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// table writes the statements that put a CSV file into a table of SQLite.
type table struct {
	name    string
	columns []column // those that the file fills
}

type column struct {
	*csvfile.Conversion

	name     string
	at       int    // in a row of the file
	empty    string // what stands for an empty field
	required bool   // it is NOT NULL, and has no default
}

// design chooses the columns of a new table.
func (t *table) design(file *csvfile.File) error {
	conversions, err := file.Convert(nil)
	if err != nil {
		return invalid(err)
	}
	for at, c := range file.Columns {
		t.columns = append(t.columns, column{Conversion: conversions[at], name: c.Name, at: at, empty: csvfile.Null})
	}
	return nil
}

func (t *table) definition() string {
	var columns []string
	for _, c := range t.columns {
		columns = append(columns, sqltext.Identifier(c.name)+" "+c.Type)
	}
	return fmt.Sprintf("CREATE TABLE %s (%s)", sqltext.Identifier(t.name), strings.Join(columns, ", "))
}

// columnsQuery returns the query whose rows match takes.
func (t *table) columnsQuery() string {
	return fmt.Sprintf(`SELECT name, type, iif("notnull" AND dflt_value NOT NULL, '(' || dflt_value || char(10) || ')', 'NULL'), `+
		`hidden > 1, "notnull" AND dflt_value IS NULL FROM pragma_table_xinfo(%s) WHERE hidden <> 1`, csvfile.Quote(t.name))
}

// match finds the columns of a file in an existing table. It leaves out generated columns.
func (t *table) match(file *csvfile.File, existing [][]capability.Value) error {
	var names, types []string
	for _, row := range existing {
		names = append(names, string(row[0].Bytes))
	}
	for at, c := range file.Columns {
		n := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, c.Name) })
		if n < 0 {
			n = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(squeezed(name), squeezed(c.Name)) })
		}
		switch {
		case n < 0 && c.Index:
			types = append(types, "TEXT")
			file.Notes = append(file.Notes, "the first column has no name, so it was left out; name it to import it")
		case n < 0:
			return rpc.Errorf(rpc.InvalidRequest, "line %d: table %q has no column %q; the first row must name some of these: %s",
				c.Line, t.name, output.Shorten(c.Name, 100), output.Shorten(strings.Join(names, ", "), longestReason))
		case slices.ContainsFunc(t.columns, func(other column) bool { return other.name == names[n] }):
			return rpc.Errorf(rpc.InvalidRequest, "line %d: two names stand for column %q; remove one", c.Line, names[n])
		case existing[n][3].Int != 0:
			types = append(types, "TEXT") // which accepts any field
		default:
			types = append(types, string(existing[n][1].Bytes))
			t.columns = append(t.columns,
				column{name: names[n], at: at, empty: string(existing[n][2].Bytes), required: existing[n][4].Int != 0})
		}
	}
	if len(t.columns) == 0 {
		return rpc.Errorf(rpc.InvalidRequest, "the file has only generated columns of table %q; add another one", t.name)
	}
	conversions, err := file.Convert(types)
	if err != nil {
		return invalid(err)
	}
	for n, c := range t.columns {
		t.columns[n].Conversion = conversions[c.at]
	}
	return nil
}

// squeezed makes "First name" equal to first_name.
func squeezed(name string) string {
	return strings.Join(strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune(" _-\u00a0\r\n", r) }), "")
}

func (t *table) insertInto() string {
	var names []string
	for _, c := range t.columns {
		names = append(names, sqltext.Identifier(c.name))
	}
	return fmt.Sprintf("INSERT INTO %s (%s) ", sqltext.Identifier(t.name), strings.Join(names, ","))
}

// tuple returns a row of the file as a list of values.
func (t *table) tuple(row []csvfile.Field) (string, error) {
	list, err := literals(t.columns, row)
	return "(" + list + ")", err
}

func literals(columns []column, row []csvfile.Field) (string, error) {
	all := make([]string, len(columns))
	for n, c := range columns {
		literal, err := c.Literal(row[c.at])
		if err != nil {
			return "", err
		}
		if all[n] = literal; literal == csvfile.Null && c.required && c.HoldsText() && row[c.at].Quoted() {
			all[n] = "''"
		} else if literal == csvfile.Null {
			all[n] = c.empty
		}
	}
	return strings.Join(all, ","), nil
}

// foreignKey is a reference from columns of the file to a table.
type foreignKey struct {
	from   []column
	parent string
	to     []string
}

// keysQuery returns the query whose rows keys takes.
func (t *table) keysQuery() string {
	return fmt.Sprintf(`SELECT k.seq, k."table", k."from", coalesce(k."to", (SELECT name FROM pragma_table_info(k."table") `+
		`WHERE pk = k.seq + 1)) FROM pragma_foreign_key_list(%s) k ORDER BY k.id, k.seq`, csvfile.Quote(t.name))
}

// keys returns the foreign keys whose columns are all in the file.
func (t *table) keys(rows [][]capability.Value) (all []foreignKey) {
	for _, row := range rows {
		if row[0].Int == 0 {
			all = append(all, foreignKey{parent: string(row[1].Bytes)})
		}
		key := &all[len(all)-1]
		key.to = append(key.to, string(row[3].Bytes))
		if n := slices.IndexFunc(t.columns, func(c column) bool { return c.name == string(row[2].Bytes) }); n >= 0 {
			key.from = append(key.from, t.columns[n])
		}
	}
	return slices.DeleteFunc(all, func(key foreignKey) bool { return len(key.from) < len(key.to) })
}

// tuple returns the line of a row and its key as a list of values.
func (k foreignKey) tuple(row []csvfile.Field) (string, error) {
	list, err := literals(k.from, row)
	return fmt.Sprintf("(%d,%s)", row[0].Line, list), err
}

// orphanQuery returns a query for the first of some tuples that the parent table lacks.
func (k foreignKey) orphanQuery(values string) string {
	var given, equal []string
	for n, name := range k.to {
		given = append(given, fmt.Sprintf("v.column%d NOT NULL", n+2))
		equal = append(equal, fmt.Sprintf("p.%s = v.column%d", sqltext.Identifier(name), n+2))
	}
	return fmt.Sprintf("SELECT * FROM (%s) v WHERE %s AND NOT EXISTS (SELECT 1 FROM %s p WHERE %s) ORDER BY 1 LIMIT 1",
		values, strings.Join(given, " AND "), sqltext.Identifier(k.parent), strings.Join(equal, " AND "))
}

// violation returns the error for the result of orphanQuery.
func (k foreignKey) violation(row []capability.Value) error {
	var names, wanted []string
	for n, c := range k.from {
		names = append(names, fmt.Sprintf("%q", c.name))
		wanted = append(wanted, k.to[n]+" = "+output.Shorten(textValue(row[n+1]), 100))
	}
	return rpc.Errorf(rpc.InvalidRequest,
		"line %d, column %s: FOREIGN KEY constraint failed: table %q has no row with %s; add it first",
		row[0].Int, strings.Join(names, " and "), k.parent, strings.Join(wanted, " and "))
}
