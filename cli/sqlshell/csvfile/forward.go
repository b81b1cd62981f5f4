package csvfile

import "github.com/wasmatrix/wasmatrix/capability/sql/csvfile"

// The types of the new package.
//
//nolint:revive // they are documented there
type (
	Column     = csvfile.Column
	Conversion = csvfile.Conversion
	Field      = csvfile.Field
	File       = csvfile.File
	Mark       = csvfile.Mark
	Style      = csvfile.Style
)

// The constants of the new package.
const (
	Comma   = csvfile.Comma
	Null    = csvfile.Null
	Point   = csvfile.Point
	Unknown = csvfile.Unknown
)

// The functions of the new package.
var (
	IsAnyType  = csvfile.IsAnyType
	IsTextType = csvfile.IsTextType
	Number     = csvfile.Number
	Open       = csvfile.Open
	Quote      = csvfile.Quote
	Real       = csvfile.Real
	Text       = csvfile.Text
	Write      = csvfile.Write
)
