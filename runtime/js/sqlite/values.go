package sqlite

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// ValuesOf converts the Bound values of connection.ts.
func ValuesOf(list []any) (values capability.Values) {
	for _, given := range list {
		var v capability.Value
		switch given := given.(type) {
		case float64:
			v = capability.Value{Kind: capability.Real, Float: given}
		case string:
			v = capability.Value{Kind: capability.Text, Bytes: []byte(given)}
		case []byte:
			v = capability.Value{Kind: capability.Blob, Bytes: given}
		case []any:
			halves := &native.Call{Args: given}
			v = capability.Value{Kind: capability.Integer, Int: int64(halves.Int(0))<<32 | int64(halves.Int(1))}
		}
		values = values.Append(v)
	}
	return values
}

// encode returns a Cell of connection.ts for each value.
func encode(r *native.Run, values capability.Values) json.RawMessage {
	const safe = 1<<53 - 1
	out := []byte{'['}
	for v := range values.All() {
		var cell any
		switch {
		case v.Kind == capability.Integer && -safe <= v.Int && v.Int <= safe:
			cell = v.Int
		case v.Kind == capability.Integer:
			cell = map[string]string{"integer": strconv.FormatInt(v.Int, 10)}
		case v.Kind == capability.Real && math.IsInf(v.Float, 0):
			cell = map[string]any{"real": json.Number(strconv.Itoa(int(math.Copysign(1, v.Float))) + "e999")}
		case v.Kind == capability.Real && !math.IsNaN(v.Float):
			cell = map[string]float64{"real": v.Float}
		case v.Kind == capability.Text:
			cell = string(v.Bytes)
		case v.Kind == capability.Blob:
			cell = map[string][]byte{"blob": append([]byte{}, v.Bytes...)}
		}
		text, _ := json.Marshal(cell) // none of these fails
		out = append(append(out, text...), ',')
		r.Grown(len(out))
	}
	return append(out[:max(len(out)-1, 1)], ']')
}

// The result codes of SQLite for the failures that have none.
var codes = map[capability.Status]int{capability.Conflict: 5, capability.PermissionDenied: 8, capability.Unavailable: 10}

func (s *statement) outcome(r *native.Run, state *capability.SQLState) (any, error) {
	defer s.result.DropRows()
	r.Charge(s.result.Computed)
	if s.err != nil {
		e := capability.FromError(s.err)
		code, _ := strconv.Atoi(e.Code) // 0 without one
		code = cmp.Or(code, codes[e.Status], 1)
		return native.AsJSON(map[string]any{
			"inTransaction": s.result.InTransaction, "failure": []any{e.Message, code, CodeName(code)},
		})
	}
	columns := make([][2]string, len(s.result.Columns))
	for n, column := range s.result.Columns {
		columns[n] = [2]string{column.Name, column.Type}
	}
	return native.AsJSON(map[string]any{
		"inTransaction": s.result.InTransaction, "columns": columns, "cells": encode(r, s.result.Rows),
		"changes": s.result.Changes, "lastChanges": state.Changes, "lastId": strconv.FormatInt(s.result.LastInsertID, 10),
		"rest": KeepRest(r, &s.result),
	})
}

// KeepRest moves the later parts of a result to the run. It returns their number, or 0 for none.
func KeepRest(r *native.Run, result *capability.Result) (number int64) {
	if result.Rest != nil {
		number, result.Rest = native.State[capability.Cursors](r).Add(result.Rest), nil
	}
	return number
}

// The names of the result codes with which SQLite rejects statements.
var (
	resultNames = map[int]string{
		1: "ERROR", 4: "ABORT", 5: "BUSY", 6: "LOCKED", 8: "READONLY", 10: "IOERR", 13: "FULL", 18: "TOOBIG", 19: "CONSTRAINT",
		20: "MISMATCH", 23: "AUTH", 25: "RANGE",
	}
	constraintNames = map[int]string{
		1: "CHECK", 3: "FOREIGNKEY", 5: "NOTNULL", 6: "PRIMARYKEY", 7: "TRIGGER", 8: "UNIQUE", 9: "VTAB", 10: "ROWID", 12: "DATATYPE",
	}
)

// CodeName returns the name of a result code, such as SQLITE_CONSTRAINT_UNIQUE, or "".
func CodeName(code int) string {
	switch name, detail := resultNames[code&0xff], constraintNames[code>>8]; {
	case name == "CONSTRAINT" && detail != "":
		return "SQLITE_CONSTRAINT_" + detail
	case name == "BUSY" && code>>8 == 2:
		return "SQLITE_BUSY_SNAPSHOT"
	case name != "":
		return "SQLITE_" + name
	}
	return ""
}
