package web

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// tableRow is a row that a form edits, or a new one.
type tableRow struct {
	*table
	id     []capability.Value // nil for a new row
	values []capability.Value
	kinds  []string // what the form proposes for each column without a type
}

// The kinds of values in a column without a type.
const asText, asNumber = "text", "number"

// readRow reads the row of the address. To change it, it begins a transaction first.
func readRow(v *visit, change bool) (*tableRow, error) {
	t, err := v.table()
	if err == nil && change {
		t.writes = true
		_, err = t.run("BEGIN IMMEDIATE")
	}
	if err != nil {
		return nil, err
	}
	if !v.query.Has("row") {
		return t.row(nil, make([]capability.Value, len(t.columns)))
	}
	raw, err := hex.DecodeString(v.query.Get("row"))
	id := slices.Collect(capability.Values(raw).All())
	if err != nil || len(id) != len(t.keys) || id == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the address names no row of this table")
	}
	found, err := t.run(t.selecting("%s")+t.byKeys("="), id...)
	if len(found.rows) != 1 {
		return nil, cmp.Or[error](err, rpc.Errorf(rpc.InvalidRequest, "the row has been deleted"))
	}
	return t.row(id, found.rows[0][len(id):])
}

// row proposes the kind that each value has. For NULL, it proposes a number only if the first rows
// of the table have nothing else.
func (t *table) row(id, values []capability.Value) (*tableRow, error) {
	r := &tableRow{t, id, values, make([]string, len(values))}
	for n, c := range t.columns {
		if !c.untyped {
			continue
		}
		example := values[n]
		if example.Kind == capability.Null { // text and blobs are greater than any number
			found, err := t.run(fmt.Sprintf("SELECT max(v) FROM (SELECT iif(typeof(%[1]s) IN ('text', 'blob'), '', %[1]s) AS v "+
				"FROM %s LIMIT %d)", sqltext.Identifier(c.name), sqltext.Identifier(t.name), perPage))
			if err != nil {
				return nil, err
			}
			example = found.rows[0][0]
		}
		if r.kinds[n] = asText; example.Kind == capability.Integer || example.Kind == capability.Real {
			r.kinds[n] = asNumber
		}
	}
	return r, nil
}

// digest identifies the content of a field, as a browser would send it.
func digest(text string, null bool) string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Append(nil, null, text)))
}

func (r *tableRow) digest(n int) string {
	return digest(csvfile.Text(r.values[n]), r.id != nil && r.values[n].Kind == capability.Null)
}

func (r *tableRow) editable(n int) bool {
	return !r.columns[n].generated && r.values[n].Kind != capability.Blob && isEditable(r.values[n].Bytes)
}

// whole identifies the row, whose rowid may be given to another one.
func (r *tableRow) whole() string { return fmt.Sprintf("%.12x", sha256.Sum256(encoded(r.values))) }

func showRow(v *visit) (g.Node, error) {
	r, err := readRow(v, false)
	if err != nil {
		return nil, err
	}
	return r.form(v), nil
}

// form shows the stored values, or else what the user has sent.
func (r *tableRow) form(v *visit) g.Node {
	fields := g.Group{hidden("whole", cmp.Or(v.field("whole"), r.whole()))}
	for n, c := range r.columns {
		text, null := csvfile.Text(r.values[n]), r.id != nil && r.values[n].Kind == capability.Null
		label := foreign(c.name + " " + c.declared)
		fields = append(fields, hidden("was:"+c.name, cmp.Or(v.field("was:"+c.name), r.digest(n))))
		if v.r.PostForm.Has("value:" + c.name) {
			text, null = v.field("value:"+c.name), v.field("null:"+c.name) != ""
		}
		if !r.editable(n) {
			fields = append(fields, textArea("", label, plain(shortened(text, longestCell)), 1, h.Disabled()))
			continue
		}
		fields = append(fields, h.Div(h.Class("field"),
			textArea("value:"+c.name, label, text, 1, g.If(r.id == nil, h.Placeholder("default"))),
			g.If(c.untyped, selection("kind:"+c.name, "as", r.kind(v, n), asText, asNumber)),
			g.If(!c.required, checkbox("null:"+c.name, "NULL", g.If(null, h.Checked())))))
	}
	return card("row", "A row of "+plain(r.name), form("", fields, button("save", "Save"),
		g.If(r.id != nil, button("delete", "Delete")), link(v.inTable("tables"), "Cancel")))
}

func (r *tableRow) kind(v *visit, n int) string {
	return cmp.Or(v.field("kind:"+r.columns[n].name), r.kinds[n])
}

func changeRow(v *visit) (g.Node, error) {
	back, deletes := v.inTable("tables"), v.field("do") == "delete"
	if question := v.unconfirmed("Delete this row of "+v.query.Get("table")+"?", back); deletes && question != nil {
		return question, nil
	}
	r, err := readRow(v, true)
	switch {
	case err != nil:
		return nil, err
	case !deletes:
		var changed []int
		if changed, err = r.compare(v); err == nil && changed != nil && !r.isNamed() {
			return r.askIfSame(v, changed, back), r.stream.CloseSend()
		} else if err == nil {
			err = r.save(v)
		}
	case r.id == nil || v.field("whole") != r.whole():
		err = rpc.Errorf(rpc.InvalidRequest, "the row has changed meanwhile; open it again")
	default:
		err = r.write("DELETE FROM "+sqltext.Identifier(r.name)+" WHERE "+r.byKeys("="), r.id...)
	}
	if err == nil {
		_, err = r.run("COMMIT")
	}
	if err != nil {
		return r.form(v), errors.Join(err, r.stream.CloseSend()) // the app must not wait for the browser
	}
	return v.done(nil, back)
}

// edited reports whether the user has changed a field.
func (r *tableRow) edited(v *visit, n int) bool {
	name := r.columns[n].name
	retyped := r.values[n].Kind != capability.Null && r.kind(v, n) != r.kinds[n]
	return v.r.PostForm.Has("value:"+name) &&
		(retyped || v.field("was:"+name) != digest(v.field("value:"+name), v.field("null:"+name) != ""))
}

// compare returns the columns that others have changed since the form was opened. It returns an
// error if the user has changed one of them, too, or if the row is certainly another one.
func (r *tableRow) compare(v *visit) (changed []int, _ error) {
	for field := range v.r.PostForm {
		if name, ok := strings.CutPrefix(field, "was:"); ok && !slices.Contains(r.names(), name) {
			return nil, rpc.Errorf(rpc.InvalidRequest, "the table has no column %q anymore; open the row again", name)
		}
	}
	for n, c := range r.columns {
		if was := v.field("was:" + c.name); was == "" || was == r.digest(n) {
			continue
		}
		if c.naming || r.edited(v, n) {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s has changed to %.200q meanwhile; open the row again",
				c.name, csvfile.Text(r.values[n]))
		}
		changed = append(changed, n)
	}
	return changed, nil
}

// isNamed reports whether the row has a key that the app has chosen. SQLite gives the rowid of a
// deleted row to a new one, also if that is an INTEGER PRIMARY KEY.
func (r *tableRow) isNamed() (named bool) {
	for n, c := range r.columns {
		if c.naming && r.values[n].Kind == capability.Null {
			return false
		}
		named = named || c.naming
	}
	return named
}

// askIfSame lets the user decide whether this is still the row of the form. The answer leaves out
// the changed columns, so that a counter which keeps changing doesn't prevent the edit.
func (r *tableRow) askIfSame(v *visit, changed []int, back string) g.Node {
	var lines []string
	for _, n := range changed {
		name := r.columns[n].name
		lines = append(lines, name+": "+shortened(csvfile.Text(r.values[n]), longestCell))
		for _, prefix := range []string{"was:", "value:", "null:", "kind:"} {
			v.r.PostForm.Del(prefix + name)
		}
	}
	v.r.PostForm.Del("confirmed")
	return v.unconfirmed("Save into this row?", back,
		empty("The row has changed meanwhile, or a new row has taken its number. These values are new:"),
		preformatted(strings.Join(lines, "\n")))
}

// value returns what the user has entered for a column.
func (r *tableRow) value(v *visit, n int) (capability.Value, error) {
	c := r.columns[n]
	text := v.field("value:" + c.name)
	switch number, exact := csvfile.Number(text); {
	case v.field("null:"+c.name) != "" && v.field("was:"+c.name) != digest("", true): // who types into a NULL needn't clear its box
		return capability.Value{}, nil
	case r.kind(v, n) == asNumber && exact:
		return number, nil
	case r.kind(v, n) == asNumber:
		return number, rpc.Errorf(rpc.InvalidRequest, "%s: %.200q is no plain number; correct it, or save it as text", c.name, text)
	}
	typed := withBreaksOf(r.values[n].Bytes, text)
	if c.untyped {
		return capability.Value{Kind: capability.Text, Bytes: typed}, nil
	}
	value, err := csvfile.Entered(c.name, c.declared, string(typed))
	if err != nil {
		return value, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return value, nil
}

// save writes the fields that the user has changed.
func (r *tableRow) save(v *visit) error {
	var names []string
	var args []capability.Value
	for n, c := range r.columns {
		if !r.edited(v, n) {
			continue
		}
		value, err := r.value(v, n)
		if err != nil {
			return err
		}
		names, args = append(names, sqltext.Identifier(c.name)), append(args, value)
	}
	statement := "INSERT INTO " + sqltext.Identifier(r.name) + " DEFAULT VALUES"
	switch {
	case r.id != nil && names == nil:
		return nil
	case r.id != nil:
		statement = "UPDATE " + sqltext.Identifier(r.name) + " SET " + strings.Join(names, " = ?, ") + " = ? WHERE " + r.byKeys("=")
	case names != nil:
		statement = fmt.Sprintf("INSERT INTO %s (%s) VALUES (?%s)", sqltext.Identifier(r.name), strings.Join(names, ", "),
			strings.Repeat(", ?", len(args)-1))
	}
	return r.write(statement, append(args, r.id...)...)
}

// write runs a statement in the open transaction. It returns an error if the statement violates a
// foreign key, or if the key's action would change more rows. The app may not expect that action,
// and the user hasn't seen those rows.
func (r *tableRow) write(statement string, args ...capability.Value) error {
	if _, err := r.run("SAVEPOINT trial; " + capability.NoForeignKeys); err != nil {
		return err
	}
	withoutKeys, err := r.countChanges(statement, args)
	if err != nil {
		return err
	}
	if _, err := r.run("ROLLBACK TO trial; PRAGMA foreign_keys(1)"); err != nil {
		return err
	}
	withKeys, err := r.countChanges(statement, args)
	if err == nil && withKeys > withoutKeys {
		return rpc.Errorf(rpc.InvalidRequest, "foreign keys would also delete or change other rows (%d); change those first, "+
			"or run the statement as SQL, after PRAGMA foreign_keys = ON", withKeys-withoutKeys)
	}
	return err
}

// countChanges runs a statement, and counts its changes, with those of triggers and foreign keys.
func (r *tableRow) countChanges(statement string, args []capability.Value) (int64, error) {
	before, err := r.run("SELECT total_changes()")
	if err != nil {
		return 0, err
	}
	if _, err := r.run(statement, args...); err != nil {
		return 0, err
	}
	after, err := r.run("SELECT total_changes()")
	if err != nil {
		return 0, err
	}
	return after.rows[0][0].Int - before.rows[0][0].Int, nil
}
