package csvfile

import (
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestGuardsOfFormulasAreNeverImportedUnasked(t *testing.T) {
	texts := []string{"=name", "=1+1", "-5", "+49 30", "@a,b", "\t=1", "\r=1", " =1", "'=1", "''-1", "'plain"}
	var rows capability.Values
	for _, text := range texts[1:] {
		rows = rows.Append(capability.Value{Kind: capability.Text, Bytes: []byte(text)})
	}
	read := func(style Style, guards Guards) (got []string, err error) {
		var b strings.Builder
		if err := Write(&b, texts[:1], rows, style); err != nil {
			t.Fatal(err)
		}
		f, err := Open(strings.NewReader(b.String()), int64(b.Len()), Options{Guards: guards})
		if err != nil {
			return nil, err
		}
		got = []string{f.Columns[0].Name}
		for row, err := range f.Rows() {
			if err != nil {
				return nil, err
			}
			got = append(got, row[0].Text)
		}
		return got, nil
	}
	for style, guards := range map[Style]Guards{{}: Unclear, ForSpreadsheets: Added} {
		if got, err := read(style, guards); err != nil || !slices.Equal(got, texts) {
			t.Errorf("%+v: got %q, %v", style, got, err)
		}
	}
	if _, err := read(ForSpreadsheets, Unclear); err == nil || !strings.Contains(err.Error(), "line 1, column 1") {
		t.Errorf("got %v", err)
	}
	got, err := read(ForSpreadsheets, Data)
	if err != nil || slices.ContainsFunc(got, func(text string) bool { return text[0] != '\'' }) {
		t.Errorf("a spreadsheet sees %q, %v", got, err)
	}
}
