package spin

import (
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// sqlServerFunctions returns Spin's functions for PostgreSQL and MySQL.
func sqlServerFunctions() world.Functions {
	const postgres, builder = "spin:postgres/postgres#", "spin:postgres/postgres#[method]connection-builder."
	build := func(c world.Call) { openServer(c, *c.Arg(0).Object().(*string), capability.Postgres) }
	all := world.Functions{
		postgres + "[constructor]connection-builder": func(c world.Call) {
			address := addressOf(c)
			c.Result().SetObject(&address)
		},
		builder + "set-ca-root": func(c world.Call) {
			c.Arg(0).Object()
			setNamed(c.Result().SetCase(abi.Failed), "other").SetText(
				"the provider checks the server's certificate; start it with --set ca=@FILE, and don't call set-ca-root")
		},
		builder + "build":       build,
		builder + "build-async": build,
	}
	maps.Copy(all, connectionFunctions("fermyon:spin/postgres#", "", capability.Postgres, false))
	maps.Copy(all, connectionFunctions(postgres, "", capability.Postgres, false))
	maps.Copy(all, connectionFunctions(postgres, "-async", capability.Postgres, true))
	maps.Copy(all, connectionFunctions("fermyon:spin/mysql#", "", capability.MySQL, false))
	maps.Copy(all, connectionFunctions("spin:mysql/mysql#", "", capability.MySQL, true))
	return all
}

// connectionFunctions returns the functions of a connection in one interface.
func connectionFunctions(prefix, suffix string, dialect capability.Dialect, async bool) world.Functions {
	run := runNow
	if async {
		run = runBeside
	}
	return world.Functions{
		prefix + "[static]connection.open" + suffix: func(c world.Call) { openServer(c, addressOf(c), dialect) },
		prefix + "[method]connection.execute" + suffix: func(c world.Call) {
			r, err := execute(c, run)
			if to, good := outcome(c, err, setServerError); good && dialect == capability.Postgres {
				to.SetUint(uint64(r.Changes))
			}
		},
		prefix + "[method]connection.query" + suffix: func(c world.Call) {
			r, err := execute(c, run)
			to, good := outcome(c, err, setServerError)
			if !good {
				return
			}
			if write := serverRow(c, setColumns(to.Field(0), r.Columns)); async {
				streamRows(c, to, r.Rows, write)
			} else {
				setRows(to.Field(1), &r, write)
			}
		},
	}
}

// maxAddress is the length of the longest PROVIDER/DATABASE, and more.
const maxAddress = 256

// addressOf reads the address of a database. It returns nothing for one that can't name a provider.
// Programs for Spin pass a URL with a password, which must not appear in errors and events.
func addressOf(c world.Call) string {
	address := strings.TrimSpace(c.Arg(0).Text(world.MaxText))
	if len(address) > maxAddress || strings.ContainsAny(address, ":=@? ") {
		return ""
	}
	return strings.Clone(address)
}

func openServer(c world.Call, address string, dialect capability.Dialect) {
	var d *database
	err := error(capability.Errorf(capability.InvalidRequest, "the address must be the id of a provider, or PROVIDER/DATABASE; "+
		"the provider has the URL and the password: wasmatrix provider start sql --id ID --backend %s://…", dialect))
	if capabilityID, name := splitAddress(address); capabilityID != "" {
		d, err = openDatabase(c, capabilityID, name, dialect)
	}
	if to, good := outcome(c, err, func(to abi.Slot, e *capability.Error) {
		setNamed(to, "connection-failed").SetText(e.Message)
	}); good {
		to.SetObject(d)
	}
}

// setServerError writes the error of a statement.
func setServerError(to abi.Slot, e *capability.Error) {
	switch {
	case e.Code == "" && e.Status == capability.Unavailable:
		setNamed(to, "connection-failed").SetText(e.Message)
		return
	case e.Code == "" && e.Status == capability.InvalidRequest:
		setNamed(to, "bad-parameter").SetText(e.Message)
		return
	}
	switch to = setNamed(to, "query-failed"); {
	case to.Type().Kind == abi.String:
		to.SetText(e.Message)
	case e.Code == "":
		setNamed(to, "text").SetText(e.Message)
	default:
		to = setNamed(to, "db-error")
		message, _, _ := strings.Cut(strings.TrimPrefix(e.Message, "ERROR: "), " (SQLSTATE "+e.Code+")")
		for i, text := range []string{e.Message, "ERROR", e.Code, message} {
			to.Field(i).SetText(text)
		}
		to.Field(4).SetCase(abi.None) // the first text contains the detail
		to.Field(5).SetLen(0)
	}
}

// serverTypes has Spin's names for the types of PostgreSQL, in lower case, and of MySQL.
var serverTypes = map[string]string{
	"bool": "boolean", "int2": "int16", "int4": "int32", "int8": "int64", "oid": "int64",
	"float4": "floating32", "float8": "floating64", "text": "str", "varchar": "str", "bpchar": "str", "name": "str",
	"bytea": "binary", "date": "date", "time": "time", "timestamp": "datetime", "timestamptz": "datetime",
	"uuid": "uuid", "jsonb": "jsonb", "numeric": "decimal", "interval": "interval",
	"int4range": "range-int32", "int8range": "range-int64", "numrange": "range-decimal",
	"_int4": "array-int32", "_int8": "array-int64", "_numeric": "array-decimal",
	"_text": "array-str", "_varchar": "array-str", "_bpchar": "array-str",

	"TINYINT": "int8", "SMALLINT": "int16", "MEDIUMINT": "int32", "INT": "int32", "BIGINT": "int64", "YEAR": "int16",
	"UNSIGNED TINYINT": "uint8", "UNSIGNED SMALLINT": "uint16", "UNSIGNED MEDIUMINT": "uint32", "UNSIGNED INT": "uint32",
	"UNSIGNED BIGINT": "uint64", "FLOAT": "floating32", "DOUBLE": "floating64",
	"BINARY": "binary", "VARBINARY": "binary", "TINYBLOB": "binary", "BLOB": "binary", "MEDIUMBLOB": "binary",
	"LONGBLOB": "binary", "BIT": "binary", "GEOMETRY": "binary", "VECTOR": "binary",
}

// column is a column of a result, with the case that its values have.
type column struct{ serverType, kind string }

// setColumns writes the columns of a result. If an interface has no case for a type, values become
// strings, unless its case "other" can name the type.
func setColumns(to abi.Slot, columns []capability.Column) []column {
	all, out := make([]column, len(columns)), to.SetLen(len(columns))
	for i, c := range columns {
		out.At(i).Field(0).SetText(c.Name)
		to, kind := out.At(i).Field(1), serverTypes[c.Type]
		switch {
		case caseOf(to.Type(), kind) >= 0:
			setNamed(to, kind)
		case to.Type().Kind == abi.Variant:
			setNamed(to, "other").SetText(c.Type)
		default:
			kind = "str"
			setNamed(to, kind)
		}
		all[i] = column{c.Type, kind}
	}
	return all
}

func serverRow(c world.Call, columns []column) rowWriter {
	return func(to abi.Slot, rows capability.Values) capability.Values {
		out := to.SetLen(len(columns))
		for i, column := range columns {
			var v capability.Value
			if v, rows, _ = rows.Next(); setServerValue(c, out.At(i), column, v) {
				continue
			}
			if to := setNamed(out.At(i), "unsupported"); to.Type() != nil {
				to.SetBytes([]byte(column.text(v)))
			}
		}
		return rows
	}
}

// setServerValue writes a value, and reports whether the case of its column can hold it.
func setServerValue(c world.Call, to abi.Slot, of column, v capability.Value) bool {
	switch {
	case v.Kind == capability.Null:
		setNamed(to, "db-null")
		return true
	case of.kind == "":
		return false
	}
	switch to = setNamed(to, of.kind); to.Type().Kind {
	case abi.Bool, abi.S8, abi.S16, abi.S32, abi.S64, abi.U8, abi.U16, abi.U32:
		to.SetUint(uint64(v.Int))
		return v.Kind == capability.Integer || v.Kind == capability.Boolean
	case abi.U64:
		n, err := strconv.ParseUint(of.text(v), 10, 64)
		to.SetUint(n)
		return err == nil
	case abi.F32, abi.F64:
		to.SetFloat(v.Float)
		return v.Kind == capability.Real
	case abi.String:
		to.SetText(of.text(v))
		return true
	default:
		if of.kind == "binary" || of.kind == "jsonb" {
			to.SetBytes(v.Bytes)
			return true
		}
		return setPostgresValue(c, to, of.kind, v)
	}
}

// text returns a value as the server writes it, with times in UTC.
func (c column) text(v capability.Value) string {
	switch v.Kind {
	case capability.Integer, capability.Boolean:
		return strconv.FormatInt(v.Int, 10)
	case capability.Real:
		return strconv.FormatFloat(v.Float, 'g', -1, 64)
	case capability.Time:
		layout := time.DateTime + ".999999999"
		if strings.EqualFold(c.serverType, "date") {
			layout = time.DateOnly
		}
		if t, err := time.Parse(time.RFC3339, string(v.Bytes)); err == nil {
			return t.UTC().Format(layout)
		}
	case capability.Null, capability.Text, capability.Blob:
	}
	return string(v.Bytes)
}

// unsigned returns a number as an argument. The largest ones are passed as text.
func unsigned(n uint64) capability.Value {
	if n > math.MaxInt64 {
		return capability.Value{Kind: capability.Text, Bytes: strconv.AppendUint(nil, n, 10)}
	}
	return capability.Value{Kind: capability.Integer, Int: int64(n)}
}
