package sqlite

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// writable is the source for a file that takes all transactions.
type writable struct{ readOnly }

func (*writable) Write() error     { return nil }
func (*writable) Grow(int64) error { return nil }

// run runs statements on a new connection, until one fails.
func (w *writable) run(t *testing.T, text string) error {
	t.Helper()
	c, err := Open(t.Context(), w, t.TempDir(), NewBudget(NewCores(1)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Use(w, &capability.SQLState{})
	for text != "" && err == nil {
		var s *Stmt
		if s, text, err = c.Prepare(t.Context(), text); s != nil {
			err = s.Run(t.Context(), ArgumentsOf(&capability.Statement{}), &capability.Result{})
		}
		if changes := c.Committed(); changes != nil {
			w.apply(t, changes)
		}
	}
	return err
}

func (w *writable) apply(t *testing.T, changes *pages.Changes) {
	t.Helper()
	block := make([]byte, pages.BlockSize)
	for _, n := range changes.Written() {
		err := changes.ReadBlock(n, 0, block)
		if err == nil {
			_, err = w.file.(*pages.Changes).WriteAt(block, int64(n)*pages.BlockSize)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func newWritable(t *testing.T, schema string) *writable {
	t.Helper()
	w := &writable{readOnly{pages.NewChanges(nil, "")}}
	if err := w.run(t, schema); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestTableIsDroppedOnlyIfThatLeavesNoOrphans(t *testing.T) {
	for text, dropped := range map[string]bool{
		"DROP TABLE parent":                                  false,
		"BEGIN; DROP TABLE parent; COMMIT":                   false,
		"BEGIN; DROP TABLE parent; DROP TABLE child; COMMIT": true,
		"DROP TABLE child; DROP TABLE parent":                true,
	} {
		w := newWritable(t, `CREATE TABLE parent(id PRIMARY KEY); CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE);
			INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)`)
		err := w.run(t, "PRAGMA foreign_keys = ON; "+text)
		if missing := w.run(t, "SELECT * FROM parent"); (err == nil) != dropped || (missing != nil) != dropped {
			t.Errorf("%s: got %v, and then %v", text, err, missing)
		}
	}
}
