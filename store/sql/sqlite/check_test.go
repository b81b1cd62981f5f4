package sqlite

import (
	"io"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func TestCheckFindsDamageAlsoBesideATableThatItCannotCheck(t *testing.T) {
	const schema = "CREATE TABLE a(v, w AS (abs(v)) NOT NULL); CREATE TABLE b(v ANY TYPE); INSERT INTO b VALUES (NULL)"
	file := newWritable(t, schema).file
	content, err := io.ReadAll(io.NewSectionReader(pages.NewChanges(file, ""), 0, file.Size()))
	if err != nil {
		t.Fatal(err)
	}
	for _, function := range []string{"abs", "own"} {
		for column, sound := range map[string]bool{"ANY TYPE": true, "NOT NULL": false} {
			edited, edit := pages.NewChanges(nil, ""), strings.NewReplacer("abs", function, "ANY TYPE", column)
			if _, err := edit.WriteString(io.NewOffsetWriter(edited, 0), string(content)); err != nil {
				t.Fatal(err)
			}
			if err := Check(t.Context(), edited, t.TempDir()); (err == nil) != sound {
				t.Errorf("with the function %s and a column of %s: got %v", function, column, err)
			}
		}
	}
}
