package jsobjects

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/sqlite"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// run takes statements, their arguments, and whether they are the library's. The library gets all
// cells. The app gets the first ones, with the other results that host.ts declares.
func run(c *native.Call, g *objects.Guest) (any, error) {
	s, own := capability.Statement{Text: c.Text(0), Args: sqlite.ValuesOf(c.List(1))}, c.Bool(2)
	if word, rest := capability.Keyword(s.Text); word == "" && rest == "" {
		return nil, native.Errorf("Error", "SQL code did not contain a statement.")
	}
	if c.Session != nil && c.Session.Caller().Zone != "" {
		s.State = &capability.SQLState{Zone: c.Session.Caller().Zone}
	}
	s.InParts = !own
	var r capability.Result
	defer r.DropRows() // unless the run has taken them
	began, err := time.Now(), s.Validate()
	if err == nil {
		c.RunSQL(func(ctx context.Context) {
			r, err = g.Storage.Run(ctx, s, own)
			_ = g.CheckStorage(g.Storage.Err()) // an error resets the object
		})
	}
	if c.Session != nil && c.Session.Watch != nil {
		c.Session.Watch(capability.Step{Type: capability.TypeSQL, Operation: "statement", Text: s.Text, Took: time.Since(began)})
	}
	if err != nil {
		return nil, native.Errorf("Error", "%s", explain(capability.FromError(err)))
	}
	cells := cellsOf(c.Run, r.Rows)
	if own {
		return cells, nil
	}
	names := make([]string, len(r.Columns))
	for n, column := range r.Columns {
		names[n] = column.Name
	}
	return []any{cells, names, r.Changes, sqlite.KeepRest(c.Run, &r)}, nil
}

// next takes the number of a result. It returns the next cells, and the number again or else 0.
func next(c *native.Call, _ *objects.Guest) (any, error) {
	rows, rest, err := sqlite.NextPart(c)
	return []any{cellsOf(c.Run, rows), rest}, err
}

// explain returns the message of a failed statement. Apps look for the codes in it.
func explain(e *capability.Error) string {
	code, _ := strconv.Atoi(e.Code) // 0 without one
	switch name, extended := sqlite.CodeName(code&0xff), sqlite.CodeName(code); {
	case code == 0 && (strings.Contains(e.Message, "no argument for") || strings.Contains(e.Message, "more arguments than")):
		return "Wrong number of parameter bindings for SQL query."
	case name == "":
		return e.Message
	case name == extended:
		return e.Message + ": " + name
	default:
		return e.Message + ": " + name + " (extended: " + extended + ")"
	}
}

// cellCost is about what the host needs for a cell, in bytes.
const cellCost = 32

func cellsOf(r *native.Run, rows capability.Values) []any {
	cells := []any{}
	for v := range rows.All() {
		var cell any = native.Null{}
		switch v.Kind {
		case capability.Integer:
			cell = v.Int
		case capability.Real:
			cell = v.Float
		case capability.Text:
			cell = strings.ToValidUTF8(string(v.Bytes), "\uFFFD")
		case capability.Blob:
			cell = v.Bytes
		}
		cells = append(cells, cell)
		r.Grown(len(cells) * cellCost)
	}
	return cells
}

func hold(c *native.Call, g *objects.Guest) (any, error) {
	c.Commit()
	g.Storage.Hold(c.Bool(0))
	return nil, nil
}

// awaitGate does nothing, since each operation of an object waits for its gate first.
func awaitGate(*native.Call, *objects.Guest) (any, error) {
	return native.Later(func(context.Context) (any, error) { return nil, nil }), nil
}

func writing(_ *native.Call, g *objects.Guest) (any, error) { return g.Storage.Writing(), nil }

func emptied(_ *native.Call, g *objects.Guest) (any, error) {
	g.Emptied = true
	return nil, nil
}
