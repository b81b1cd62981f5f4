package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Connect returns a connection to a database, and the function that closes it.
type Connect func(database string) (Run, func())

// CatalogConfig configures a catalog.
type CatalogConfig struct {
	App string
	// Process is a name that no other running guest has, and that a later one inherits with what this
	// one has left. It is empty for guests that may run twice.
	Process string
	// OwnFile is the path of the app's own database. If it is empty, that is the first file.
	OwnFile string
	// Shared reports whether other components write to the app's own database by its name. nil for no.
	Shared  func(context.Context) (bool, error)
	Connect Connect
	// Volume is set if another catalog of this node has opened it, and has settled. It may be nil.
	Volume *Volume
	// Guest has the program's connections. It is nil for commands, which only find and add files.
	Guest *capability.Session
	// Explain is told when a file gets or loses its database.
	Explain func(format string, args ...any)
}

// Catalog implements [files.Databases] for all processes of an app. So a release step and a server
// find the same database at a path.
//
// own.go decides which file is the app's own database. rename.go changes paths, and replace.go
// moves content between databases.
type Catalog struct {
	cfg   CatalogConfig
	life  context.Context //nolint:containedctx // calls for files have none
	owner string          // this process in the tables
	known map[string]entry
	// volume is nil unless the process has one.
	volume *Volume

	extended  bool    // the catalog has more tables than that of version 0.4
	pending   *update // known has it, and the tables may lack it
	littered  bool    // this process may have databases to delete
	renewed   time.Time
	truncated map[string]func(database string) // attach the connections to overwritten files
	// hidden has the databases of overwritten files that keep their stored path for now.
	hidden map[string]string
	// spent has the versions at which this run has removed or copied databases. Later commits come
	// from programs that know the name, and must be kept.
	spent    map[string]int64
	claiming bool // the node writes to the catalog, even for a process that may only read
}

// entry is the database at a path.
type entry struct {
	name      string
	temporary bool // the tables don't have its path
	opened    bool // at this path, so its name is final
}

// catalogSchema is the stored format. A catalog of version 0.4 has only the first table.
// These name a database by what follows the app's name, so that they also fit a clone.
//
//   - states: the process that has last moved a database, whether that may delete it once it has no
//     path, and whether nobody has opened it since. A database without a row is never deleted.
//   - former: the database that a path had.
//   - homes: the path that a name has had, or NULL for several. Other processes may remember that,
//     so no new file at another path gets the name.
//   - applied: the last update of each process.
//   - lease: the process that may change paths.
//   - refused: the paths whose files don't replace the app's own database. own.go creates it.
const catalogSchema = `
CREATE TABLE IF NOT EXISTS databases (name TEXT NOT NULL UNIQUE COLLATE NOCASE, path TEXT UNIQUE);
CREATE TABLE IF NOT EXISTS states (ending TEXT PRIMARY KEY, process TEXT NOT NULL, disposable INTEGER NOT NULL,
  moved INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS former (path TEXT NOT NULL UNIQUE, ending TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS homes (ending TEXT PRIMARY KEY COLLATE NOCASE, path TEXT) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS applied (process TEXT PRIMARY KEY, id TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS lease (one INTEGER PRIMARY KEY, process TEXT NOT NULL, until INTEGER NOT NULL);
`

// oneRun begins the owners that don't start again. The day of their start follows.
const oneRun = "run "

// OpenCatalog reads the catalog of an app. A writer of the volume must then call [Catalog.Tidy].
func OpenCatalog(ctx context.Context, cfg CatalogConfig) (*Catalog, error) {
	c := &Catalog{cfg: cfg, life: ctx, volume: cfg.Volume, known: map[string]entry{}, truncated: map[string]func(string){}}
	c.hidden, c.spent = map[string]string{}, map[string]int64{}
	if c.owner = "process " + c.ending(cfg.Process); cfg.Process == "" {
		c.owner = oneRun + time.Now().UTC().Format(time.DateOnly) + " " + newID()
	}
	if err := c.read(); err != nil {
		return nil, fmt.Errorf("read %s: %w", capability.CatalogOf(cfg.App), err)
	}
	c.littered = c.extended
	return c, nil
}

func (c *Catalog) ending(database string) string { return strings.TrimPrefix(database, c.cfg.App) }

// connect returns a connection to the catalog.
func (c *Catalog) connect() (Run, func()) {
	run, done := c.cfg.Connect(capability.CatalogOf(c.cfg.App))
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		st.OfNode = c.claiming
		return run(ctx, st)
	}, done
}

// query runs a statement in the catalog.
func (c *Catalog) query(text string, args ...any) ([][]capability.Value, error) {
	run, done := c.connect()
	defer done()
	return run.rows(c.life, text, args...)
}

// transact runs a function in a transaction of the catalog.
func (c *Catalog) transact(do func(Run) error) error {
	run, done := c.connect()
	defer done()
	err := run.within(c.life, "BEGIN IMMEDIATE;"+catalogSchema, func() error { return do(run) })
	c.extended = c.extended || err == nil
	return err
}

// findTables reports whether the catalog exists, and notes its format.
func (c *Catalog) findTables() (bool, error) {
	tables, err := c.query("SELECT 1 FROM sqlite_schema WHERE name IN ('databases', 'states')")
	c.extended = c.extended || len(tables) > 1
	return len(tables) > 0, err
}

// read adds the files that aren't known yet.
func (c *Catalog) read() error {
	const page = 5000
	exists, err := c.findTables()
	for after, n, more := "", 0, exists; more && n < capability.ClusterDatabases; n += page {
		var rows [][]capability.Value
		rows, err = c.query("SELECT path, name FROM databases WHERE path > ? ORDER BY path LIMIT ?", after, page)
		for _, r := range rows {
			name := string(r[1].Bytes)
			if !strings.HasPrefix(name+".", c.cfg.App+".") {
				return fmt.Errorf("it names %.80q, which belongs to another app", name)
			}
			if after = string(r[0].Bytes); c.Name(after) == "" && c.hidden[after] == "" {
				c.known[after] = entry{name: name}
			}
		}
		more = len(rows) == page
	}
	return err
}

// Paths implements [files.Databases].
func (c *Catalog) Paths() []string { return slices.Sorted(maps.Keys(c.known)) }

// Reload implements [files.Databases].
func (c *Catalog) Reload() error {
	clear(c.known)
	return c.read()
}

// Found implements [files.Databases].
func (c *Catalog) Found(file, name string) { c.known[file], c.extended = entry{name: name}, true }

// IsSettled implements [files.Databases].
func (c *Catalog) IsSettled() bool {
	overwritten := slices.AppendSeq(slices.Collect(maps.Keys(c.hidden)), maps.Keys(c.truncated))
	return c.pending == nil && len(slices.DeleteFunc(overwritten, files.IsTemporary)) == 0
}

// Name implements [files.Databases].
func (c *Catalog) Name(file string) string { return c.known[file].name }

// Open implements [files.Databases].
func (c *Catalog) Open(file string, create bool) (string, error) {
	err := c.finish()
	switch {
	case err != nil, c.Name(file) != "":
	case create:
		err = c.create(file)
	default: // another component may have created it
		err = c.read()
	}
	if err == nil && c.Name(file) == "" {
		return "", files.ErrNotExist
	}
	if err == nil && !c.known[file].opened && c.cfg.Guest != nil {
		err = c.openFirst(file)
	}
	if err != nil {
		return "", fmt.Errorf("find %s in %s: %w", file, capability.CatalogOf(c.cfg.App), err)
	}
	return c.Name(file), nil
}

func (c *Catalog) create(file string) (err error) {
	if c.volume != nil { // a plain file that had the path must not return
		if err := c.volume.SyncClosed(c.life); err != nil {
			return err
		}
	}
	if c.hidden[file] != "" {
		return c.Import(file, strings.NewReader(""), func() error { return nil })
	}
	e := entry{temporary: files.IsTemporary(file)}
	if e.name, err = c.add(file, !e.temporary); err == nil {
		c.known[file] = e
		c.announce(file)
	}
	return err
}

func (c *Catalog) announce(file string) {
	if c.known[file].temporary {
		c.cfg.Explain("%s is a temporary database, which ends with the process", file)
	} else {
		c.cfg.Explain("%s is the replicated database %s", file, c.Name(file))
	}
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// freeNames returns unused names for the file ?1, the best one first: the name that its path had,
// that of the app ?2 if ?3 allows it, and the stem ?4 alone, with its row or with the number ?5.
const freeNames = `WITH names (rank, name) AS (
  SELECT 0, ?2 || ending FROM former WHERE path = ?1 AND ending != '' UNION ALL SELECT 1, ?2 WHERE ?3
  UNION ALL SELECT 2, ?4 || ?6 UNION ALL SELECT 3, ?4 || '.' || (SELECT max(rowid) FROM databases) || ?6
  UNION ALL SELECT 4, ?4 || '.' || ?5 || ?6)
SELECT name FROM names WHERE name NOT NULL AND NOT EXISTS (SELECT 1 FROM databases d WHERE d.name = names.name)
  AND (rank = 0 OR NOT EXISTS (SELECT 1 FROM homes WHERE ending = substr(names.name, length(?2) + 1) AND path IS NOT ?1))
  AND NOT EXISTS (SELECT 1 FROM former WHERE path != ?1 AND ?2 || ending = names.name) ORDER BY rank`

// add adds a database that is named after a file. With its path, that may be a database that exists
// already, such as the app's own. Without, it is an empty one.
func (c *Catalog) add(file string, withPath bool) (name string, _ error) {
	stem, stored := notInNames.ReplaceAllString(strings.TrimSuffix(path.Base(file), path.Ext(file)), "_"), file
	if files.IsTemporary(file) {
		stem = "tmp." + stem
	}
	if !withPath {
		stored, c.littered = "", true
	}
	err := c.transact(func(run Run) error {
		if rows, err := run.rows(c.life, "SELECT name FROM databases WHERE path = ?", stored); err != nil {
			return err
		} else if len(rows) > 0 {
			name = string(rows[0][0].Bytes)
			return nil
		}
		names, err := run.keys(c.life, freeNames, file, c.cfg.App, withPath && c.mayBeOwn(file),
			fmt.Sprintf("%.53s", c.cfg.App+"."+stem), 1e6+rand.IntN(9e6), capability.FileEnding) //nolint:gosec // it is no secret
		if err != nil {
			return err
		}
		for _, free := range names {
			name = free.(string)
			if size, err := c.size(name); err != nil {
				return err
			} else if size == 0 || withPath {
				return c.insert(run, name, stored, size == 0)
			}
		}
		return errors.New("all names for its database are taken; try again")
	})
	return name, err
}

func (c *Catalog) insert(run Run, name, file string, disposable bool) error {
	_, err := run.rows(c.life, "INSERT INTO databases VALUES (?, nullif(?, '')); REPLACE INTO states VALUES (?, ?, ?, 0)",
		name, file, c.ending(name), c.owner, disposable)
	return err
}

// HasRowsError is the path of a database that still exists.
type HasRowsError string

func (e HasRowsError) Error() string { return "the database at " + string(e) + " isn't deleted" }

// CheckDeleted returns a [HasRowsError] unless the databases of some files are deleted.
func (c *Catalog) CheckDeleted(paths []string) error {
	for _, file := range paths {
		if size, err := c.size(c.Name(file)); err != nil {
			return err
		} else if size > 0 {
			return HasRowsError(file)
		}
	}
	return nil
}

// Forget removes the files of deleted databases, for a command that has taken the volume. Their
// names stay with their paths, except for the app's own.
func (c *Catalog) Forget(paths []string) error {
	if err := c.CheckDeleted(paths); err != nil {
		return err
	}
	return c.transact(func(run Run) error {
		if leases, err := run.rows(c.life, "SELECT 1 FROM lease WHERE until > unixepoch()"); err != nil || len(leases) > 0 {
			return cmp.Or(err, errLeased)
		}
		for _, file := range paths {
			rows, err := run.rows(c.life, "DELETE FROM databases WHERE path = ? AND name = ? RETURNING 1", file, c.Name(file))
			if err != nil || len(rows) == 0 {
				return cmp.Or(err, errLeased)
			}
			ending := c.ending(c.Name(file))
			_, err = run.rows(c.life, `DELETE FROM states WHERE ending = ?; INSERT INTO homes SELECT ?, ? WHERE ?
				ON CONFLICT DO UPDATE SET path = NULL WHERE path != excluded.path`, ending, ending, file, ending != "")
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Stat implements [files.Databases].
func (c *Catalog) Stat(file string) (size, version int64, err error) {
	if c.Name(file) == "" {
		return 0, 0, files.ErrNotExist
	}
	if size, err = c.size(c.Name(file)); err == nil {
		version, err = c.version(c.Name(file))
	}
	return size, version, err
}

func (c *Catalog) size(database string) (int64, error) {
	return c.number(database, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
}

func (c *Catalog) version(database string) (int64, error) {
	return c.number(database, "PRAGMA data_version")
}

func (c *Catalog) number(database, query string) (int64, error) {
	run, done := c.cfg.Connect(database)
	defer done()
	rows, err := run.rows(c.life, query)
	if len(rows) == 0 {
		return 0, err
	}
	return rows[0][0].Int, nil
}

// Copy implements [files.Databases].
func (c *Catalog) Copy(file string, to io.Writer) error {
	if c.Name(file) == "" {
		return files.ErrNotExist
	}
	if err := c.refresh(file); err != nil {
		return err
	}
	return c.copy(c.Name(file), to)
}

func (c *Catalog) copy(database string, to io.Writer) error {
	run, done := c.cfg.Connect(database)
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

// MoveCatalog makes the copy of an app's catalog name the databases of another app.
func MoveCatalog(ctx context.Context, run Run, from, to string) error {
	has, err := run.has(ctx, "databases")
	if has {
		_, err = run.rows(ctx, "UPDATE databases SET name = ?2 || substr(name, length(?1) + 1) WHERE name || '.' GLOB ?1 || '.*'",
			from, to)
	}
	return err
}
