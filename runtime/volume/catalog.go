package volume

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Connect returns a connection to a database, and the function that closes it.
type Connect func(database string) (Run, func())

// Catalog implements [files.Databases] for all processes of an app. So a release step and a server
// find the same database at a path.
//
// The first file is the app's own database, which has its migrations and jobs, and what it stored
// as a pool. The database of a removed file stays, without a path.
type Catalog struct {
	life    context.Context //nolint:containedctx // calls for files have none
	app     string
	connect Connect
	explain func(format string, args ...any)
	known   map[string]string // databases, by path
}

// OpenCatalog reads the catalog of an app. explain is told when a file gets or loses its database.
func OpenCatalog(ctx context.Context, app string, connect Connect, explain func(string, ...any)) (*Catalog, error) {
	c := &Catalog{life: ctx, app: app, connect: connect, explain: explain}
	return c, c.read()
}

func (c *Catalog) read() error {
	const page = 5000
	run, done := c.connect(capability.CatalogOf(c.app))
	defer done()
	known, after := map[string]string{}, ""
	more, err := run.has(c.life, "databases")
	for more && len(known) < capability.ClusterDatabases {
		var rows [][]capability.Value
		rows, err = run.rows(c.life, "SELECT path, name FROM databases WHERE path > ? ORDER BY path LIMIT ?", after, page)
		before := len(known)
		for _, r := range rows {
			after = string(r[0].Bytes)
			if known[after] = string(r[1].Bytes); !strings.HasPrefix(known[after]+".", c.app+".") {
				err = fmt.Errorf("it names %.80q, which belongs to another app", known[after])
			}
		}
		more = err == nil && len(known) == before+page
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", capability.CatalogOf(c.app), err)
	}
	c.known = known
	return nil
}

// Paths implements [files.Databases].
func (c *Catalog) Paths() []string { return slices.Sorted(maps.Keys(c.known)) }

// Name returns the database of a known file, or "".
func (c *Catalog) Name(file string) string { return c.known[file] }

var notInNames = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// addFile names a database after its file, or else after its row.
const addFile = `CREATE TABLE IF NOT EXISTS databases (name TEXT NOT NULL UNIQUE COLLATE NOCASE, path TEXT UNIQUE);
INSERT INTO databases SELECT CASE WHEN max(rowid) IS NULL THEN ?2
  WHEN NOT EXISTS (SELECT 1 FROM databases WHERE name = ?3 || ?4) THEN ?3 || ?4
  ELSE ?3 || '.' || max(rowid) || ?4 END, ?1 FROM databases WHERE true
ON CONFLICT (path) DO UPDATE SET path = path RETURNING name`

// Open implements [files.Databases].
func (c *Catalog) Open(file string, create bool) (string, error) {
	if c.known[file] == "" && !create { // another component may have created it
		if err := c.read(); err != nil {
			return "", err
		}
	}
	switch name := c.known[file]; {
	case name != "":
		return name, nil
	case !create:
		return "", files.ErrNotExist
	}
	run, done := c.connect(capability.CatalogOf(c.app))
	defer done()
	stem := c.app + "." + notInNames.ReplaceAllString(strings.TrimSuffix(path.Base(file), path.Ext(file)), "_")
	rows, err := run.rows(c.life, addFile, file, c.app, fmt.Sprintf("%.53s", stem), capability.FileEnding)
	if err != nil || len(rows) == 0 {
		return "", fmt.Errorf("add %s to %s: %w", file, capability.CatalogOf(c.app), err)
	}
	c.known[file] = string(rows[0][0].Bytes)
	c.explain("%s is the replicated database %s", file, c.known[file])
	return c.known[file], nil
}

// Size implements [files.Databases].
func (c *Catalog) Size(file string) (int64, error) {
	if c.known[file] == "" {
		return 0, files.ErrNotExist
	}
	run, done := c.connect(c.known[file])
	defer done()
	rows, err := run.rows(c.life, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
	if len(rows) == 0 {
		return 0, err
	}
	return rows[0][0].Int, nil
}

// Copy implements [files.Databases].
func (c *Catalog) Copy(file string, to io.Writer) error {
	if c.known[file] == "" {
		return files.ErrNotExist
	}
	run, done := c.connect(c.known[file])
	defer done()
	return run.within(c.life, "BEGIN; PRAGMA schema_version", func() error {
		for at := 0; ; {
			rows, err := run.rows(c.life, "SELECT wasmatrix_file(?)", at)
			if err != nil || len(rows[0][0].Bytes) == 0 {
				return err
			}
			n, err := to.Write(rows[0][0].Bytes)
			if at += n; err != nil {
				return err
			}
		}
	})
}

// Remove implements [files.Databases].
func (c *Catalog) Remove(file string) error {
	run, done := c.connect(capability.CatalogOf(c.app))
	defer done()
	if _, err := run.rows(c.life, "UPDATE databases SET path = NULL WHERE path = ?", file); err != nil {
		return err
	}
	c.explain("%s was removed; its rows stay until `wasmatrix sql --delete %s`", file, c.known[file])
	delete(c.known, file)
	return nil
}

// MoveCatalog makes the copy of an app's catalog name the databases of another app.
func MoveCatalog(ctx context.Context, run Run, from, to string) error {
	has, err := run.has(ctx, "databases")
	if has {
		_, err = run.rows(ctx, "UPDATE databases SET name = ?2 || substr(name, length(?1) + 1) WHERE name || '.' GLOB ?1 || '.*'",
			from, to)
	}
	return err
}
