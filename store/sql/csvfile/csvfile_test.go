package csvfile

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
)

// literals returns the columns of a file with their types, and then its rows.
func literals(content string, decimal Mark, types []string) (all [][]string, _ error) {
	f, err := Open(strings.NewReader(content), int64(len(content)), Options{Decimal: decimal, Guards: Unclear})
	if err != nil {
		return nil, err
	}
	conversions, err := f.Convert(types)
	if err != nil {
		return nil, err
	}
	all = [][]string{nil}
	for n, c := range f.Columns {
		all[0] = append(all[0], strings.TrimSpace(c.Name+" "+conversions[n].Type))
	}
	for row, err := range f.Rows() {
		values := make([]string, len(row))
		for n := 0; n < len(row) && err == nil; n++ {
			values[n], err = conversions[n].Literal(row[n])
		}
		if all = append(all, values); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// read returns the result of literals on one line, or its error.
func read(content string, decimal Mark, types ...string) string {
	all, err := literals(content, decimal, types)
	if err != nil {
		return err.Error()
	}
	var rows []string
	for _, row := range all {
		rows = append(rows, strings.Join(row, ","))
	}
	return strings.Join(rows, " / ")
}

func TestAllWaysToSaveASheetGiveTheSameRows(t *testing.T) {
	const (
		commas     = "zip,name,price\n01067,\"Müller, \"\"M\"\"\",1234.5\n80331,\"two\nlines €\",\n"
		semicolons = "zip;name;price\r\n01067;\"Müller, \"\"M\"\"\";1234,5\r\n80331;\"two\nlines €\";\r\n"
		want       = "zip TEXT,name TEXT,price REAL / '01067','Müller, \"M\"',1234.5 / '80331','two\nlines €',NULL"
	)
	in := func(e encoding.Encoding, text string) string {
		text, err := e.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	with := func(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	for name, content := range map[string]string{
		"commas":            commas,
		"semicolons":        semicolons,
		"tabs":              with(semicolons, ";", "\t"),
		"bars":              with(semicolons, ";", "|"),
		"sep line":          "sep=:\r\n" + with(semicolons, ";", ":"),
		"BOM and sep line":  "\uFEFFsep=;\r\n" + semicolons,
		"UTF-16":            in(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), semicolons),
		"UTF-16 big-endian": in(unicode.UTF16(unicode.BigEndian, unicode.UseBOM), semicolons),
		"UTF-16 no BOM":     in(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), semicolons),
		"CR":                with(semicolons, "\r\n", "\r"),
		"no last newline":   strings.TrimSpace(commas),
		"empty rows":        ";;\r\n\r\n" + with(semicolons, "\r\n", "\r\n;;\r\n \r\n"),
		"empty columns":     with(semicolons, "\r\n", ";;\r\n"),
		"thousands":         with(semicolons, "1234,5", "1.234,5"),
		"thousands, spaces": with(semicolons, "1234,5", "1\u202f234,5"),
		"quoted comma":      with(commas, "1234.5", `"1234,5"`),
		"padded":            with(semicolons, ";", "; "),
		"all quoted": with(semicolons, "zip", `"zip"`, "name", `"name"`, "price", `"price"`, "01067", `"01067"`,
			"1234,5", `"1234,5"`, "80331", `"80331"`, ";\r\n", ";\"\"\r\n"),
	} {
		if got := read(content, Unknown); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestOtherEncodingsNeedTheirName(t *testing.T) {
	for _, c := range []struct {
		content  string
		encoding encoding.Encoding
		want     string
	}{
		{"city\n\xa3\xf3d\x9f", nil, "name its encoding"},
		{"\xa3\xf3d\x9f\ncity", nil, "name its encoding"},
		{"city\n\xa3\xf3d\x9f", unicode.UTF8, "name its encoding"},
		{"city\n\xa3\xf3d\x9f", charmap.Windows1250, "Łódź"},
		{"\uFEFFcity\nŁódź", charmap.Windows1250, "Łódź"},
		{"city\n\x81", charmap.Windows1250, "not in the encoding"},
	} {
		f, err := Open(strings.NewReader(c.content), int64(len(c.content)), Options{Encoding: c.encoding})
		got := fmt.Sprint(err)
		if err == nil {
			for row, err := range f.Rows() {
				got = fmt.Sprint(row, err)
			}
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q in %v gives %s, want %s", c.content, c.encoding, got, c.want)
		}
	}
}

func TestNewColumnsGetTypesThatLoseNothing(t *testing.T) {
	for content, want := range map[string]string{
		",ip\n0,192.168.100.200":        "index INTEGER,ip TEXT / 0,'192.168.100.200'",
		",a\n,1":                        "a INTEGER / 1",
		"a\n1\n-20\n":                   "a INTEGER / 1 / -20",
		"a\n1\n007\n":                   "a TEXT / '1' / '007'",
		"a\n+4930123\n":                 "a TEXT / '+4930123'",
		"a\n12E3\n":                     "a TEXT / '12E3'",
		"a\n1,2E+03\n":                  "a REAL / 1.2E+03",
		"a\n99999999999999999999\n":     "a TEXT / '99999999999999999999'",
		"a\n9007199254740993\n0.5\n":    "a TEXT / '9007199254740993' / '0.5'",
		"a\n\"12\"\n":                   "a TEXT / '12'",
		"a\nx'00ff'\n":                  "a BLOB / x'00ff'",
		"a\n5\" disk\n":                 `a TEXT / '5" disk'`,
		"a;b\n1,5;31.12.2024\n2.5;\n":   "a TEXT,b TEXT / '1,5','31.12.2024' / '2.5',NULL",
		"a;b\n1.234;0,5\n":              "a INTEGER,b REAL / 1234,0.5",
		"a;b\n1.234;0.5\n":              "a REAL,b REAL / 1.234,0.5",
		"a;b\n1,234;x\n":                "a REAL,b TEXT / 1.234,'x'",
		"a,b\n1.234,x\n":                "a REAL,b TEXT / 1.234,'x'",
		"a,b\n\"1,234\",0.5\n":          "a INTEGER,b REAL / 1234,0.5",
		"name;price, net, EUR\nx;1,5\n": "name TEXT,price, net, EUR REAL / 'x',1.5",
		"a,b\n\"x\r\ny\",it's\n\"\",\n": "a TEXT,b TEXT / 'x\r\ny','it''s' / '',NULL",
	} {
		if got := read(content, Unknown); got != want {
			t.Errorf("%q: %q, want %q", content, got, want)
		}
	}
}

func TestExistingColumnsDecideAboutTheirValues(t *testing.T) {
	for _, c := range []struct{ declared, fields, want string }{
		{"VARCHAR(5)", "007\n1,5", "'007' / '1,5'"},
		{"INT", "007\n\"12\"\nTRUE", "007 / 12 / 1"},
		{"DECIMAL(8,2)", "1.234,50\n−3", "1234.50 / -3"},
		{"BOOLEAN", "false\nt", "0 / 1"},
		{"DATE", "01.02.2024\n17", "'01.02.2024' / 17"},
		{"", "1,5\n2", "1.5 / 2"},
		{"", "1.5\n\"2\"\n007\nx''", "1.5 / '2' / '007' / x''"},
	} {
		if _, got, _ := strings.Cut(read("sep=;\na\n"+c.fields, Unknown, c.declared), " / "); got != c.want {
			t.Errorf("%q as %s: %q, want %q", c.fields, c.declared, got, c.want)
		}
	}
}

func TestTheUserDecidesAboutAnAmbiguousNumber(t *testing.T) {
	for mark, want := range map[Mark]string{
		Unknown: `line 2, column "a": "1.234" may be 1.234 or 1234; add --decimal`, Point: "/ 1.234,", Comma: "/ 1234,",
	} {
		if got := read("a;b\n1.234;x\n", mark); !strings.Contains(got, want) {
			t.Errorf("mark %d: %q, want %q", mark, got, want)
		}
	}
}

func TestMistakesNameTheirPlace(t *testing.T) {
	for content, want := range map[string]string{
		"":                                     "the file is empty",
		"PK\x03\x04":                           "save the sheet as CSV",
		"\xff\xfea\x00b":                       "ends in the middle of a character",
		"a,\x01\n":                             `line 1, column 2: "\x01" is not text`,
		"a,A\n":                                `line 1, column 2: "A" is there twice`,
		"a,b\n1,\"x\ny\"\n2,\"z\n":             "line 4, column 2: the closing quote is missing",
		"a,b\n1,\"x\"y\n":                      "line 2, column 2: text follows the closing quote",
		"a,b\n1,2,3\n":                         `line 2, column 3: "3" has no name in line 1`,
		"Report\na,b\n1,2\n":                   `line 2, column 2: "b" has no name in line 1`,
		"Report;\na;b\n":                       `line 2, column 2: "b" has no name in line 1`,
		"a,b\r\n1,2\r\n3\r\n":                  `line 3, column "b": the row ends before this column`,
		"a,b\n1,ää\n2,\xe4\n":                  `line 3, column "b": "\xe4" is not UTF-8`,
		"sep=;\na;b\n1;\nn/a;\n":               `line 4, column "a": "n/a" is not a number`,
		"a;b\n1.5;\n2,5;\n":                    `line 3, column "a": "2,5" and "1.5" in line 2 have different decimal marks`,
		"a,b\n\"1,234\",\n":                    `line 2, column "a": "1,234" may be 1234 or 1.234`,
		"a,b\n\"" + strings.Repeat("x", 5<<20): "line 2, column 1: the row is larger than 4MiB",
	} {
		if got := read(content, Unknown, "REAL", "TEXT"); !strings.Contains(got, want) {
			t.Errorf("%.50q: %q, want %q", content, got, want)
		}
	}
}

func TestWrittenValuesAreReadAgain(t *testing.T) {
	texts := rapid.OneOf(rapid.String(), rapid.StringMatching(`(x'|TRUE|sep=|[-+0-9eE.,;'" \t\r\n|]){0,6}`))
	rapid.Check(t, func(t *rapid.T) {
		types := rapid.SliceOfN(rapid.SampledFrom([]string{"", "TEXT"}), 1, 3).Draw(t, "types")
		var rows capability.Values
		var want [][]string
		for range rapid.IntRange(1, 4).Draw(t, "rows") {
			var row []string
			for _, declared := range types {
				v, literal := capability.Value{}, Null
				switch kind := rapid.IntRange(0, 5).Draw(t, "kind"); {
				case kind == 0:
				case kind == 1:
					v = capability.Value{Kind: capability.Blob, Bytes: rapid.SliceOf(rapid.Byte()).Draw(t, "blob")}
					literal = fmt.Sprintf("x'%x'", v.Bytes)
				case kind == 2 && declared == "":
					v = capability.Value{Kind: capability.Integer, Int: rapid.Int64().Draw(t, "integer")}
					literal = fmt.Sprint(v.Int)
				case kind == 3 && declared == "":
					v = capability.Value{Kind: capability.Real, Float: rapid.Float64().Draw(t, "real")}
					literal = Real(v.Float)
				default:
					v = capability.Value{Kind: capability.Text, Bytes: []byte(texts.Draw(t, "text"))}
					literal = Quote(string(v.Bytes))
				}
				rows, row = rows.Append(v), append(row, literal)
			}
			if slices.ContainsFunc(row, func(literal string) bool { return literal != Null }) {
				want = append(want, row)
			}
		}
		var file strings.Builder
		if err := Write(&file, []string{"a", "b", "c"}[:len(types)], rows, Style{}); err != nil {
			t.Fatal(err)
		}
		got, err := literals(file.String(), Unknown, types)
		if err != nil || !slices.EqualFunc(got[1:], want, slices.Equal) {
			t.Fatalf("%q: %q, %v; want %q", &file, got, err, want)
		}
	})
}

func FuzzFieldsStayValues(f *testing.F) {
	f.Add([]byte("sep=;\na;b\n\"x'\"\"\";1.234,5e+3\r\nx'00';\x00"))
	f.Fuzz(func(t *testing.T, content []byte) {
		all, _ := literals(string(content), Unknown, nil)
		for _, literal := range slices.Concat(all[min(len(all), 1):]...) {
			inner, quoted := strings.CutPrefix(strings.TrimPrefix(literal, "unistr("), "'")
			text := quoted && strings.Count(strings.ReplaceAll(strings.TrimSuffix(inner, ")")+"'", "''", ""), "'") == 0
			if !text && literal != Null && !isBlob(literal) && strings.Trim(literal, "0123456789.eE+-") != "" ||
				!utf8.ValidString(literal) || strings.Contains(literal, "\x00") {
				t.Errorf("%q is not one value", literal)
			}
		}
	})
}
