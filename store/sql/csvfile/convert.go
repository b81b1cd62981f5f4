package csvfile

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Null is the literal of an empty field.
const Null = "NULL"

// Conversion turns the fields of a column into values for a column of a table.
type Conversion struct {
	Type string // of the table's column

	file   *File
	column *Column
	kind   kind
	mark   Mark // of asNumber
	truths bool // TRUE and FALSE are 1 and 0
}

type kind int

const (
	asText   kind = iota
	asNumber      // anything else is an error
	asItIs        // a number if it is written as in SQL, or else text
)

// These match declared types. To SQLite, also DATE and POINT are numeric, but they may hold text.
var (
	textType   = regexp.MustCompile(`(?i)CHAR|CLOB|TEXT`)
	numberType = regexp.MustCompile(`(?i)\b((TINY|SMALL|MEDIUM|BIG)?INT(EGER|\d+)?|REAL|FLOAT\d*|DOUBLE|NUMERIC|NUMBER|DECIMAL)\b`)
	truthType  = regexp.MustCompile(`(?i)^BOOL`)
	anyType    = regexp.MustCompile(`(?i)^(ANY)?$|BLOB`)
)

// Convert returns a conversion for each column. types has the declared types of the table's
// columns. If it is nil, the conversions choose types that lose nothing.
func (f *File) Convert(types []string) ([]*Conversion, error) {
	all := make([]*Conversion, len(f.Columns))
	for n, c := range f.Columns {
		if all[n] = (&Conversion{file: f, column: c}); types == nil {
			all[n].choose()
		} else {
			all[n].follow(types[n]) //nolint:gosec // there is a type for each column
		}
	}
	for _, v := range all {
		if v.kind != asNumber {
			continue
		}
		var err error
		if v.mark, err = f.markOf(v.column, all); err != nil {
			return nil, err
		}
		switch c := v.column; {
		case types != nil:
		case !c.fractions[v.mark]:
			v.Type = "INTEGER"
		case !c.long:
			v.Type = "REAL"
		default:
			v.kind = asText
		}
	}
	return all, nil
}

// choose decides about a column of a new table. Numbers get their type once their mark is known.
func (v *Conversion) choose() {
	c := v.column
	v.Type = "TEXT"
	switch {
	case c.quotedAsText && v.file.quotesText:
	case c.onlyNumbers():
		v.kind = asNumber
	case c.blobs && !c.texts && !c.numbers:
		v.Type = "BLOB"
	}
	if isNumber(c.Name) && c.at == 0 {
		v.file.Notes = append(v.file.Notes,
			fmt.Sprintf("line %d names the columns, though it begins with the number %s", c.Line, c.Name))
	}
}

// follow decides about a column of an existing table.
func (v *Conversion) follow(declared string) {
	c := v.column
	v.Type, v.truths = declared, numberType.MatchString(declared) || truthType.MatchString(declared)
	switch {
	case textType.MatchString(declared):
		return
	case numberType.MatchString(declared), c.onlyNumbers() && (!c.quoted || !v.file.quotesText):
		v.kind = asNumber
	default:
		v.kind = asItIs
	}
	if c.code.Line != 0 && !anyType.MatchString(declared) {
		v.file.Notes = append(v.file.Notes, c.errorf(c.code, "%s was stored as a number, because the column has type %s; "+
			"TEXT would keep it as it is", shown(c.code), declared).Error())
	}
}

// markOf returns the decimal mark of a column. If its own numbers don't tell, as with 1.234, the
// other columns and the separator do.
func (f *File) markOf(c *Column, all []*Conversion) (Mark, error) {
	switch {
	case f.decimal != Unknown:
		return f.decimal, nil
	case c.has(Point) && c.has(Comma):
		return Unknown, c.errorf(c.only[Comma], "%s and %s in line %d have different decimal marks; correct one of them",
			shown(c.only[Comma]), shown(c.only[Point]), c.only[Point].Line)
	case c.has(Comma):
		return Comma, nil
	case c.has(Point), c.ambiguous.Line == 0:
		return Point, nil
	}
	var points, commas bool
	for _, v := range all {
		points = points || v.kind == asNumber && v.column.has(Point)
		commas = commas || v.kind == asNumber && v.column.has(Comma)
	}
	dotted := strings.Contains(c.ambiguous.Text, ".")
	switch {
	case points && !commas, f.separator == ',' && dotted && !commas:
		return Point, nil
	case commas && !points && (f.separator != ',' || !dotted), f.separator == ';' && !dotted && !points:
		return Comma, nil
	}
	point, _ := parseNumber(c.ambiguous.Text, Point)
	comma, _ := parseNumber(c.ambiguous.Text, Comma)
	advice := "add --decimal point for the first, or --decimal comma"
	if c.entered {
		advice = "enter one of these"
	}
	return Unknown, c.errorf(c.ambiguous, "%s may be %s or %s; %s", shown(c.ambiguous), point.literal, comma.literal, advice)
}

// HoldsText reports whether the column of the table is for text.
func (v *Conversion) HoldsText() bool { return v.kind == asText }

// letterTruths are the booleans of PostgreSQL.
var letterTruths = map[string]string{"t": "1", "f": "0"}

// Literal returns a field as a value in SQL.
func (v *Conversion) Literal(field Field) (string, error) {
	text, marked := field.Text, v.file.isText(field)
	switch {
	case marked && text == "":
		return "''", nil
	case text == "", v.kind == asNumber && strings.TrimSpace(text) == "":
		return Null, nil
	case !marked && isBlob(text):
		return text, nil
	case v.kind == asText, v.kind == asItIs && marked:
		return Quote(text), nil
	}
	if literal, ok := truth(text); ok && v.truths {
		return literal, nil
	}
	if literal, ok := letterTruths[text]; ok && v.truths {
		return literal, nil
	}
	n, ok := parseNumber(text, cmp.Or(v.mark, Point))
	switch {
	case ok && (v.kind == asNumber || !n.code && n.literal == text):
		return n.literal, nil
	case v.kind == asItIs:
		return Quote(text), nil
	}
	return "", v.column.errorf(field, "%s is not a number, but the column has type %s; correct it, or leave it empty for NULL",
		shown(field), v.Type)
}

// Quote returns a text as a value for SQLite.
func Quote(text string) string {
	literal := "'" + strings.ReplaceAll(text, "'", "''") + "'"
	if strings.IndexByte(text, 0) >= 0 { // it would end the statement
		return "unistr(" + strings.NewReplacer(`\`, `\\`, "\x00", `\0000`).Replace(literal) + ")"
	}
	return literal
}
