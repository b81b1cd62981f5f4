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
	"github.com/wasmatrix/wasmatrix/rpc"
)

// tableRow is a row that a form edits, or a new one.
type tableRow struct {
	*table
	id     []capability.Value // nil for a new row
	values []capability.Value
}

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
		return &tableRow{table: t, values: make([]capability.Value, len(t.columns))}, nil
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
	return &tableRow{t, id, found.rows[0][len(id):]}, nil
}

// digest identifies the content of a field, as a browser would send it.
func digest(text string, null bool) string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Append(nil, null, text)))
}

func (r *tableRow) digest(n int) string {
	return digest(valueText(r.values[n]), r.id != nil && r.values[n].Kind == capability.Null)
}

func (r *tableRow) editable(n int) bool {
	return !r.columns[n].generated && r.values[n].Kind != capability.Blob && isEditable(r.values[n].Bytes)
}

// whole identifies the row, whose rowid may be given to another one.
func (r *tableRow) whole() string { return digest(string(encoded(r.values)), false) }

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
		text, null, label := valueText(r.values[n]), r.id != nil && r.values[n].Kind == capability.Null, foreign(c.name+" "+c.declared)
		if v.r.PostForm.Has("was:" + c.name) {
			text, null = v.field("value:"+c.name), v.field("null:"+c.name) != ""
		}
		if !r.editable(n) {
			fields = append(fields, textArea("", label, plain(shortened(text, longestCell)), 1, h.Disabled()))
			continue
		}
		fields = append(fields, h.Div(h.Class("field"), hidden("was:"+c.name, cmp.Or(v.field("was:"+c.name), r.digest(n))),
			textArea("value:"+c.name, label, text, 1, g.If(r.id == nil, h.Placeholder("default"))),
			g.If(!c.required, checkbox("null:"+c.name, "NULL", g.If(null, h.Checked())))))
	}
	return card("row", "A row of "+plain(r.name), form("", fields, button("save", "Save"),
		g.If(r.id != nil, button("delete", "Delete")), link(v.at("tables", "table", r.name), "Cancel")))
}

func changeRow(v *visit) (g.Node, error) {
	back, deletes := v.at("tables", "table", v.query.Get("table")), v.field("do") == "delete"
	if question := v.unconfirmed("Delete this row of "+v.query.Get("table")+"?", back); deletes && question != nil {
		return question, nil
	}
	r, err := readRow(v, true)
	switch {
	case err != nil:
		return nil, err
	case !deletes:
		err = r.save(v)
	case r.id == nil || v.field("whole") != r.whole():
		err = rpc.Errorf(rpc.InvalidRequest, "the row has changed meanwhile; open it again")
	default:
		_, err = r.run("DELETE FROM "+quoted(r.name)+" WHERE "+r.byKeys("="), r.id...)
	}
	if err == nil {
		_, err = r.run("COMMIT")
	}
	if err != nil {
		return r.form(v), errors.Join(err, r.stream.CloseSend()) // the app must not wait for the browser
	}
	return v.done(nil, back)
}

// save writes the fields that the user has changed, unless the app has changed them, too.
func (r *tableRow) save(v *visit) error {
	var names []string
	var args []capability.Value
	for n, c := range r.columns {
		text, null, was := v.field("value:"+c.name), v.field("null:"+c.name) != "", v.field("was:"+c.name)
		switch {
		case was == "", was == digest(text, null):
			continue
		case was != r.digest(n):
			return rpc.Errorf(rpc.InvalidRequest, "%s has changed to %.200q meanwhile; open the row again", c.name, valueText(r.values[n]))
		case null && was != digest("", true): // who types into a NULL needn't clear its box
			args = append(args, capability.Value{})
		default:
			args = append(args, c.parse(text, r.values[n]))
		}
		names = append(names, quoted(c.name))
	}
	statement := "INSERT INTO " + quoted(r.name) + " DEFAULT VALUES"
	switch {
	case r.id != nil && names == nil:
		return nil
	case r.id != nil:
		statement = "UPDATE " + quoted(r.name) + " SET " + strings.Join(names, " = ?, ") + " = ? WHERE " + r.byKeys("=")
	case names != nil:
		statement = fmt.Sprintf("INSERT INTO %s (%s) VALUES (?%s)", quoted(r.name), strings.Join(names, ", "),
			strings.Repeat(", ?", len(args)-1))
	}
	_, err := r.run(statement, append(args, r.id...)...)
	return err
}
