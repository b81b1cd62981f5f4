package external

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The OIDs of the types whose values aren't text.
const (
	oidBool        = 16
	oidBytea       = 17
	oidInt8        = 20
	oidInt2        = 21
	oidInt4        = 23
	oidText        = 25
	oidOID         = 26
	oidFloat4      = 700
	oidFloat8      = 701
	oidDate        = 1082
	oidTimestamp   = 1114
	oidTimestampTZ = 1184
	oidUUID        = 2950
)

// maxTypes limits the names that a link remembers. Guests can create types without end.
const maxTypes = 10_000

// bind returns the message with the arguments of a statement. They are sent as text without a type,
// so the server reads each as the type that the statement needs.
func (p *postgres) bind(st capability.Statement) (*pgproto3.Bind, error) {
	args := slices.Collect(st.Args.All())
	if len(args) > math.MaxUint16 {
		return nil, capability.Errorf(capability.Exhausted,
			"the statement has %d arguments; PostgreSQL's limit is %d", len(args), math.MaxUint16)
	}
	types := make([]uint32, len(args))
	if slices.ContainsFunc(args, func(v capability.Value) bool { return v.Kind == capability.Blob }) {
		if err := p.describe(st.Text, types); err != nil {
			return nil, err
		}
	}
	bind := &pgproto3.Bind{Parameters: make([][]byte, len(args)), ParameterFormatCodes: make([]int16, len(args))}
	for n, v := range args {
		bind.Parameters[n] = postgresArgument(v)
		// Other types get the bytes as their text. Go programs pass JSON that way.
		if v.Kind == capability.Blob && (types[n] == oidBytea || types[n] == oidUUID && len(v.Bytes) == 16) {
			bind.ParameterFormatCodes[n] = pgproto3.BinaryFormat
		}
	}
	return bind, nil
}

// describe asks for the types of a statement's parameters.
func (p *postgres) describe(statement string, types []uint32) error {
	to := p.conn.Frontend()
	to.SendParse(&pgproto3.Parse{Query: statement})
	to.SendDescribe(&pgproto3.Describe{ObjectType: 'S'})
	to.SendSync(&pgproto3.Sync{})
	return p.receive(func(message pgproto3.BackendMessage) {
		if m, ok := message.(*pgproto3.ParameterDescription); ok {
			copy(types, m.ParameterOIDs)
		}
	})
}

func postgresArgument(v capability.Value) []byte {
	switch v.Kind {
	case capability.Integer:
		return strconv.AppendInt(nil, v.Int, 10)
	case capability.Boolean:
		return strconv.AppendBool(nil, v.Int != 0)
	case capability.Real:
		if math.IsInf(v.Float, 0) {
			return append(strconv.AppendFloat(nil, v.Float, 'f', -1, 64), "inity"...)
		}
		return strconv.AppendFloat(nil, v.Float, 'f', -1, 64) // integer types accept no exponent
	case capability.Null, capability.Text, capability.Blob, capability.Time:
	}
	return v.Bytes
}

// postgresValue converts a value of a row. It stays text if the guest has changed how the server
// writes its type.
func postgresValue(field pgproto3.FieldDescription, b []byte) capability.Value {
	if b == nil {
		return capability.Value{}
	}
	if field.Format == pgproto3.BinaryFormat { // a binary cursor or copy
		return capability.Value{Kind: capability.Blob, Bytes: b}
	}
	switch field.DataTypeOID {
	case oidBool:
		return capability.Value{Kind: capability.Boolean, Int: int64(bytes.Count(b, []byte("t")))}
	case oidInt2, oidInt4, oidInt8, oidOID:
		if n, err := strconv.ParseInt(string(b), 10, 64); err == nil {
			return capability.Value{Kind: capability.Integer, Int: n}
		}
	case oidFloat4, oidFloat8:
		if f, err := strconv.ParseFloat(string(b), 64); err == nil {
			return capability.Value{Kind: capability.Real, Float: f}
		}
	case oidBytea:
		if digits, ok := bytes.CutPrefix(b, []byte(`\x`)); ok {
			if raw, err := hex.AppendDecode(nil, digits); err == nil {
				return capability.Value{Kind: capability.Blob, Bytes: raw}
			}
		}
	case oidDate:
		return timeOf(b, time.DateOnly)
	case oidTimestamp:
		return timeOf(b, time.DateTime)
	case oidTimestampTZ:
		return timeOf(b, time.DateTime+"-07", time.DateTime+"-07:00", time.DateTime+"-07:00:00")
	}
	return text(b)
}

// nameTypes sets the types of columns, and asks the server for those that are new.
func (p *postgres) nameTypes(columns []capability.Column, fields []pgproto3.FieldDescription) error {
	var unknown []string
	for _, f := range fields {
		if _, ok := p.types[f.DataTypeOID]; !ok {
			unknown = append(unknown, strconv.FormatUint(uint64(f.DataTypeOID), 10))
		}
	}
	if unknown != nil {
		// Outside of a transaction, the statement is committed and must not be reported as failed.
		err := p.learnTypes("OPERATOR(pg_catalog.=) ANY ('{" + strings.Join(unknown, ",") + "}')")
		if err != nil && (p.failed || p.inTransaction()) {
			return err
		}
	}
	for n, f := range fields {
		columns[n].Type = p.types[f.DataTypeOID]
	}
	if len(p.types) > maxTypes {
		clear(p.types)
	}
	return nil
}

func (p *postgres) learnBuiltInTypes() error { return p.learnTypes("< 10000") }

// learnTypes reads the names of the types whose OIDs meet a condition.
func (p *postgres) learnTypes(condition string) error {
	p.conn.Frontend().SendQuery(&pgproto3.Query{String: "SELECT oid, typname FROM pg_catalog.pg_type WHERE oid " + condition})
	return p.receive(func(message pgproto3.BackendMessage) {
		if row, ok := message.(*pgproto3.DataRow); ok && len(row.Values) == 2 {
			if oid, err := strconv.ParseUint(string(row.Values[0]), 10, 32); err == nil {
				p.types[uint32(oid)] = string(row.Values[1])
			}
		}
	})
}
