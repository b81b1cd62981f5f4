package volume

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Run runs a statement on one connection to a database.
type Run func(context.Context, capability.Statement) (capability.Result, error)

// schema is the stored format. A row of contents has a page at its offset, or the blob of a whole
// chunk. Pages cover the blob, and all else up to the file's size is zero. The last page may go on
// with zeros: see append.go.
//
// The view takes changes of all kinds, so that a synced file needs one statement. Patches have a
// trigger of their own, which a writer adds to the volumes of version 0.6 and earlier.
const schema = `
CREATE TABLE IF NOT EXISTS writer (number INTEGER NOT NULL, batch INTEGER NOT NULL, open INTEGER NOT NULL,
  reserved INTEGER NOT NULL, reserved_by INTEGER NOT NULL);
INSERT INTO writer SELECT 0, 0, 0, 0, 0 WHERE NOT EXISTS (SELECT 1 FROM writer);
CREATE TABLE IF NOT EXISTS files (file INTEGER PRIMARY KEY, kind INTEGER NOT NULL, size INTEGER NOT NULL,
  modified INTEGER NOT NULL, target TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS names (dir INTEGER, name TEXT, file INTEGER NOT NULL, PRIMARY KEY (dir, name)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS contents (file INTEGER, at INTEGER, is_page INTEGER, data BLOB, PRIMARY KEY (file, at, is_page));
CREATE INDEX IF NOT EXISTS blobs ON contents (data) WHERE NOT is_page;
CREATE TABLE IF NOT EXISTS garbage (blob TEXT PRIMARY KEY, since INTEGER NOT NULL DEFAULT (unixepoch())) WITHOUT ROWID;
CREATE TRIGGER IF NOT EXISTS released AFTER DELETE ON contents WHEN NOT old.is_page BEGIN
  INSERT OR IGNORE INTO garbage (blob) VALUES (old.data);
END;
CREATE VIEW IF NOT EXISTS changes (what, id, a, b, c, d) AS SELECT 0, 0, 0, 0, 0, 0 WHERE 0;
CREATE TRIGGER IF NOT EXISTS changed INSTEAD OF INSERT ON changes BEGIN
  SELECT raise(ABORT, '` + notTheWriter + `') FROM writer
    WHERE new.what = 'batch' AND (number != new.id OR batch >= new.a OR batch < new.b);
  UPDATE writer SET batch = new.a WHERE new.what = 'batch';
  REPLACE INTO files SELECT new.id, new.a, new.b, new.c, new.d WHERE new.what = 'file';
  DELETE FROM files WHERE new.what = 'release' AND file = new.id;
  REPLACE INTO names SELECT new.id, new.a, new.b WHERE new.what = 'name' AND new.b;
  DELETE FROM names WHERE new.what = 'name' AND NOT new.b AND dir = new.id AND name = new.a;
  DELETE FROM contents WHERE new.what = 'cut' AND file = new.id AND at >= new.a AND at < new.b;
  REPLACE INTO contents SELECT new.id, new.a, new.b, new.c WHERE new.what = 'content';
  INSERT OR IGNORE INTO garbage (blob) SELECT new.a WHERE new.what = 'garbage';
END;
CREATE TRIGGER IF NOT EXISTS patched INSTEAD OF INSERT ON changes WHEN new.what = 'patch' BEGIN
  SELECT raise(ABORT, 'the last page of a file is missing') WHERE NOT EXISTS (
    SELECT 1 FROM contents WHERE file = new.id AND at = new.a AND is_page = 1 AND length(data) >= new.b + length(new.c));
  UPDATE contents SET data = CAST(substr(data, 1, new.b) || new.c || substr(data, new.b + length(new.c) + 1) AS BLOB)
    WHERE file = new.id AND at = new.a AND is_page = 1;
END;
`

const notTheWriter = "the volume has another writer"

// rows runs a statement, and returns its rows.
func (run Run) rows(ctx context.Context, text string, args ...any) ([][]capability.Value, error) {
	st := capability.Statement{Text: text}
	for _, arg := range args {
		st.Args = st.Args.Append(valueOf(arg))
	}
	return run.rowsOf(ctx, st)
}

func (run Run) rowsOf(ctx context.Context, st capability.Statement) ([][]capability.Value, error) {
	r, err := run(ctx, st)
	if err != nil || len(r.Columns) == 0 {
		return nil, err
	}
	return slices.Collect(slices.Chunk(slices.Collect(r.Rows.All()), len(r.Columns))), nil
}

// onAnyCopy returns a connection whose queries may miss recent transactions.
func (run Run) onAnyCopy() Run {
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		st.MayLag = true
		return run(ctx, st)
	}
}

// Snapshot returns a connection that reads one moment of a database, and is safe for concurrent
// use. An error may have ended the transaction, so all later statements return it, too.
func Snapshot(ctx context.Context, run Run) Run {
	var mu sync.Mutex
	_, err := run.rows(ctx, "BEGIN")
	return func(ctx context.Context, st capability.Statement) (r capability.Result, _ error) {
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			r, err = run(ctx, st)
			r.Rows = slices.Clone(r.Rows) // the next statement may reuse them
		}
		return r, err
	}
}

// within runs a function in a transaction, which a statement begins.
func (run Run) within(ctx context.Context, begin string, do func() error) error {
	_, err := run.rows(ctx, begin)
	if err == nil {
		err = do()
	}
	if err == nil {
		_, err = run.rows(ctx, "COMMIT")
	}
	if err != nil {
		_, _ = run.rows(ctx, "ROLLBACK") // it may have ended by itself
	}
	return err
}

// has reports whether the database has a table.
func (run Run) has(ctx context.Context, table string) (bool, error) {
	rows, err := run.rows(ctx, "SELECT 1 FROM sqlite_schema WHERE name = ?", table)
	return len(rows) > 0, err
}

func valueOf(arg any) capability.Value {
	switch v := arg.(type) {
	case nil:
		return capability.Value{}
	case bool:
		if v {
			return valueOf(1)
		}
		return valueOf(0)
	case int:
		return valueOf(int64(v))
	case uint64:
		return valueOf(int64(v))
	case int64:
		return capability.Value{Kind: capability.Integer, Int: v}
	case string:
		return capability.Value{Kind: capability.Text, Bytes: []byte(v)}
	case []byte:
		return capability.Value{Kind: capability.Blob, Bytes: v}
	}
	panic(fmt.Sprintf("volume: an argument of type %T", arg))
}
