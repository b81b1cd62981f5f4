package volume

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// A renamed file keeps its database. But commands, migrations and queues know databases by name. So
// a file that replaces another one gets that name, for which the contents are copied. Only a
// database without a path is ever loaded or deleted, and an update then gives it the path. A crash
// therefore leaves each file whole.

// Import implements [files.Databases].
func (c *Catalog) Import(file string, content io.Reader, change func() error) error {
	if c.Name(file) != "" {
		return files.ErrPlainFile
	}
	return c.alone(func() error {
		rows, err := c.query("SELECT 1 FROM databases WHERE path = ? AND name != ?", file, c.hidden[file])
		if err != nil || len(rows) > 0 {
			return cmp.Or[error](err, files.ErrPlainFile)
		}
		name, err := c.add(file, false)
		if err != nil {
			return err
		}
		err = c.load(name, func(to io.Writer) error {
			parts := bufio.NewWriterSize(to, chunkSize)
			_, err := parts.ReadFrom(content)
			return cmp.Or(err, parts.Flush())
		})
		if err != nil {
			return err
		}
		return c.commit(&update{Steps: []step{{Ending: c.ending(name), To: lasting(file)}}}, change, func() {
			c.known[file] = entry{name: name, temporary: files.IsTemporary(file)}
			c.announce(file)
		})
	})
}

// loader sends the parts of a file to the leader of the databases.
type loader struct {
	catalog *Catalog
	run     Run
	at      int
}

func (l *loader) Write(part []byte) (int, error) {
	if err := l.send(part); err != nil {
		return 0, err
	}
	l.at += len(part)
	return len(part), nil
}

func (l *loader) send(part any) error {
	if err := l.catalog.keepLease(); err != nil {
		return err
	}
	_, err := l.run(l.catalog.life, capability.LoadFile.With(valueOf(l.at), valueOf(part)))
	return err
}

// load replaces a database by what a function writes. If that is nothing, it deletes the database.
// It fails if the database has changed since it was spent, or changes during the call.
func (c *Catalog) load(database string, write func(io.Writer) error) error {
	run, done := c.cfg.Connect(database)
	defer done()
	l := &loader{catalog: c, run: run}
	if err := l.send([]byte{}); err != nil {
		return err
	}
	if changed, err := c.changed(database); err != nil || changed {
		return cmp.Or(err, errWritten)
	}
	if err := write(l); err != nil {
		return err
	}
	err := l.send(nil)
	if err == nil {
		delete(c.spent, database)
	}
	return err
}

// spend notes that nobody needs the present content of a database under its name.
func (c *Catalog) spend(database string) error {
	version, err := c.version(database)
	if err == nil {
		c.spent[database] = version
	}
	return err
}

// changed reports whether a database has had a commit since it was spent.
func (c *Catalog) changed(database string) (bool, error) {
	before, ok := c.spent[database]
	if !ok {
		return false, nil
	}
	now, err := c.version(database)
	return now != before, err
}

// keepIfWritten reports whether a database without a path may have rows that its file never had.
// It then makes sure that they are never deleted. Jobs, migrations and commands use the app's own
// database at any time, so only the run that has spent that one can tell.
func (c *Catalog) keepIfWritten(database string) (bool, error) {
	changed, err := c.changed(database)
	if _, spent := c.spent[database]; err != nil || !changed && (spent || database != c.cfg.App) {
		return false, err
	}
	size, err := c.size(database)
	if size > 0 {
		_, err = c.query("UPDATE states SET disposable = 0 WHERE ending = ? AND "+
			"EXISTS (SELECT 1 FROM databases WHERE name = ? AND path IS NULL)", c.ending(database), database)
	}
	if err == nil {
		delete(c.spent, database)
	}
	return size > 0, err
}

// stateOf returns the state of a database, which is zero if version 0.4 has added it.
func (c *Catalog) stateOf(database string) (state, error) {
	rows, err := c.query("SELECT disposable, moved, process FROM states WHERE ending = ?", c.ending(database))
	if len(rows) == 0 {
		return state{}, err
	}
	return state{rows[0][0].Int != 0, rows[0][1].Int != 0, string(rows[0][2].Bytes)}, nil
}

// owns reports whether no other process should be using a database. A server inherits those of
// steps and commands.
func (c *Catalog) owns(s state) bool {
	return s.process == c.owner || c.cfg.Process != "" && strings.HasPrefix(s.process, oneRun)
}

// openFirst gives a file its final name, and records that the program uses it at this path.
func (c *Catalog) openFirst(file string) error {
	if files.IsTemporary(c.stored(file)) {
		c.cfg.Explain("%s lasts until the program removes it, because version 0.4 has created it", file)
	}
	if err := c.refresh(file); err != nil {
		return err
	}
	c.Replaced(file)
	if err := c.finish(); err != nil {
		return err
	}
	if err := c.claim(file); err != nil {
		return err
	}
	c.explainOwn(file)
	e := c.known[file]
	e.opened = true
	c.known[file] = e
	c.attach(file)
	return nil
}

// refresh looks up the database of a file again, because another process may have changed it.
func (c *Catalog) refresh(file string) error {
	e := c.known[file]
	if e.temporary || e.opened || c.pending != nil {
		return nil
	}
	if !c.extended {
		if _, err := c.findTables(); !c.extended {
			return err
		}
	}
	rows, err := c.query("SELECT name FROM databases WHERE path = ? AND name || '.' GLOB ? || '.*'", file, c.cfg.App)
	if len(rows) == 0 {
		return cmp.Or(err, errOutdated)
	}
	c.known[file] = entry{name: string(rows[0][0].Bytes)}
	return nil
}

// rivals are the rows that could give the file ?1 another name, or its database ?2 another path.
const rivals = " FROM former WHERE (path = ?1) != (ending = ?2)"

// claim records that the program uses a file. A process can lead only its own connections to
// another database. So once a second process opens the file, the file keeps its name for good.
func (c *Catalog) claim(file string) error {
	if !c.extended {
		return nil
	}
	s, err := c.stateOf(c.Name(file))
	if err != nil {
		return err
	}
	ending := c.ending(c.Name(file))
	rows, err := c.query("SELECT 1"+rivals+" LIMIT 1", file, ending)
	if err != nil {
		return err
	}
	c.claiming = true
	defer func() { c.claiming = false }()
	if len(rows) > 0 {
		// If the file has not got the name that its path had, others go on writing to that database.
		_, err = c.query("UPDATE states SET disposable = 0 WHERE moved AND ending IN (SELECT ending"+rivals+" AND path = ?1)",
			file, ending)
	}
	switch {
	case err != nil:
	case s.process != c.owner && (len(rows) > 0 || s.Moved):
		err = c.share(file)
	case c.owns(s) && (s.Moved || s.process != c.owner):
		_, err = c.query("UPDATE states SET moved = 0, process = ? WHERE ending = ?", c.owner, ending)
	case s.process != c.owner: // a takeover may have ended just before
		err = c.refresh(file)
	}
	return err
}

// share keeps a file that another process has moved from changing its name.
func (c *Catalog) share(file string) error {
	if err := c.takeLease(); err != nil {
		return err
	}
	defer c.endLease()
	if err := c.refresh(file); err != nil {
		return err
	}
	return c.transact(func(run Run) error {
		ending := c.ending(c.Name(file))
		_, err := run.rows(c.life, "DELETE"+rivals, file, ending)
		if err == nil {
			_, err = run.rows(c.life, "UPDATE states SET moved = 0 WHERE ending = ?", ending)
		}
		return err
	})
}

// Replaced implements [files.Databases]. After a failure, the file works under its present name.
func (c *Catalog) Replaced(file string) {
	name, err := c.formerName(file)
	if name != "" {
		err = c.alone(func() error { return c.takeName(file) })
	}
	if err != nil {
		c.cfg.Explain("%s is the database %s until the process opens it after a restart: %s", file, c.Name(file), err)
	}
	c.attach(file)
}

// attach leads the connections to an overwritten file to its new content.
func (c *Catalog) attach(file string) {
	if attach := c.truncated[file]; attach != nil && c.pending == nil {
		delete(c.truncated, file)
		attach(c.Name(file))
	}
}

// formerName returns the database that a file should have instead of its own, or "". A file that
// the program has opened after a rename keeps its database.
func (c *Catalog) formerName(file string) (string, error) {
	e := c.known[file]
	if e.temporary || e.name == c.cfg.App || !c.extended {
		return "", nil
	}
	rows, err := c.query(`SELECT ?2 || ending FROM former LEFT JOIN states USING (ending)
		LEFT JOIN databases d ON d.name = ?2 || ending WHERE former.path = ?1 AND (d.path IS NULL OR moved)
		UNION ALL SELECT NULL WHERE NOT EXISTS (SELECT 1 FROM databases WHERE name = ?2)`, file, c.cfg.App)
	if len(rows) == 0 || string(rows[0][0].Bytes) == e.name {
		return "", err
	}
	name := cmp.Or(string(rows[0][0].Bytes), c.cfg.App)
	if rows[0][0].Kind == capability.Null { // the app's first file is a copy, which replaces no rows
		if size, err := c.size(name); err != nil || size > 0 {
			return "", err
		}
	}
	if s, err := c.stateOf(e.name); !c.owns(s) {
		return "", err
	}
	if name == c.cfg.App {
		if may, err := c.mayReplaceOwn(file); !may {
			return "", err
		}
	}
	for _, database := range []string{name, e.name} {
		if _, busy := c.cfg.Guest.Uses(database); busy {
			return "", errBusy
		}
	}
	return name, nil
}

// takeName moves a file to the database that its path had. What that database has moves aside.
func (c *Catalog) takeName(file string) error {
	name, err := c.formerName(file) // another process may have had the lease meanwhile
	if name == "" {
		return err
	}
	size, err := c.size(name)
	if err != nil {
		return err
	}
	err = c.transact(func(run Run) error {
		rows, err := run.rows(c.life, "REPLACE INTO former VALUES (?, ?); SELECT 1 FROM databases WHERE name = ?",
			file, c.ending(name), name)
		if err != nil || len(rows) > 0 {
			return err
		}
		return c.insert(run, name, "", size == 0)
	})
	if err == nil {
		err = c.moveAside(name, file)
	}
	if err == nil {
		err = c.transfer(file, c.Name(file), name)
	}
	return err
}

// moveAside moves the content of a database to a new one, if anybody still needs that content.
func (c *Catalog) moveAside(name, former string) error {
	var file string
	for other, e := range c.known {
		if e.name == name {
			file = other
		}
	}
	version, err := c.version(name)
	if err == nil && file == "" {
		_, err = c.keepIfWritten(name)
	}
	if err != nil {
		return err
	}
	s, err := c.stateOf(name)
	if open, _ := c.cfg.Guest.Uses(name); err != nil {
		return err
	} else if file == "" && s.Disposable && !open {
		c.spent[name] = version
		return nil
	}
	aside, err := c.add(cmp.Or(file, former), false)
	if err == nil {
		err = c.transfer(file, name, aside)
	}
	if err == nil && file == "" && !s.Disposable {
		c.cfg.Explain("the earlier rows of %s stay until `wasmatrix sql --delete %s`", former, aside)
	}
	return err
}

var errWritten = errors.New("another program has written to it during the copy")

// transfer moves the content, the connections and the file of a database to one without a path.
// file is empty if it was removed.
func (c *Catalog) transfer(file, from, to string) error {
	s, err := c.stateOf(from)
	if err != nil {
		return err
	}
	u := &update{Steps: []step{
		{Ending: c.ending(from), From: c.stored(file), State: &state{Disposable: true}},
		{Ending: c.ending(to), To: c.stored(file), State: &s},
	}}
	if _, err := c.check(u); err != nil {
		return err
	}
	attach := c.cfg.Guest.Detach(from)
	if attach == nil {
		return errBusy
	}
	if err := c.duplicate(from, to); err != nil {
		attach(from)
		return err
	}
	if e := c.known[file]; file != "" {
		e.name = to
		c.known[file] = e
		c.announce(file)
	}
	c.pending, u.then = u, func() { attach(to) }
	return c.finish()
}

func (c *Catalog) duplicate(from, to string) error {
	before, err := c.version(from)
	if err == nil {
		err = c.load(to, func(w io.Writer) error { return c.copy(from, w) })
	}
	if err != nil {
		return err
	}
	after, err := c.version(from)
	if err != nil || after != before {
		return cmp.Or(err, errWritten)
	}
	c.spent[from] = before
	return nil
}

// abandoned matches the owners that have started over a week ago, and never start again.
const abandoned = "process BETWEEN '" + oneRun + "' AND '" + oneRun + "' || date('now', '-7 days')"

// unused returns the databases that this process should delete.
func (c *Catalog) unused() (names []string, _ error) {
	rows, err := c.query(`SELECT name FROM databases JOIN states ON ending = substr(name, length(?) + 1)
		WHERE path IS NULL AND disposable AND ending != '' AND (process = ? OR `+abandoned+")", c.cfg.App, c.owner)
	if len(rows) == 0 {
		c.littered = err != nil
		return nil, err
	}
	temporary := map[string]bool{}
	for _, e := range c.known {
		if e.temporary {
			temporary[e.name] = true
		}
	}
	for _, r := range rows {
		name := string(r[0].Bytes)
		if open, _ := c.cfg.Guest.Uses(name); !open && !temporary[name] {
			names = append(names, name)
		}
	}
	return names, nil
}

// sweep deletes the databases that have neither a file nor connections.
func (c *Catalog) sweep() error {
	names, err := c.unused()
	for _, name := range names {
		if failed := c.load(name, func(io.Writer) error { return nil }); failed != nil {
			if kept, err := c.keepIfWritten(name); err != nil || !kept {
				return fmt.Errorf("delete %s: %w", name, failed)
			}
			c.cfg.Explain("a database without a file has new rows, which stay until `wasmatrix sql --delete %s`", name)
			continue
		}
		_, err := c.query("DELETE FROM databases WHERE name = ? AND path IS NULL; DELETE FROM states WHERE ending = ?",
			name, c.ending(name))
		if err != nil {
			return err
		}
	}
	return err
}

// Tidy completes an interrupted rename, and deletes temporary and removed databases. It is called
// before and after the guest runs, while the volume stores its changes.
func (c *Catalog) Tidy(ctx context.Context) error {
	life := c.life
	defer func() { c.life = life }()
	c.life = ctx
	maps.DeleteFunc(c.known, func(_ string, e entry) bool { return e.temporary })
	hasLease := c.pending != nil
	if err := c.finish(); err != nil || !c.littered || !c.extended || c.cfg.Guest == nil {
		return err
	}
	if hasLease { // other copies may wait for it
		c.endLease()
	}
	if names, err := c.unused(); len(names) == 0 {
		return err
	}
	return c.alone(func() error {
		_, err := c.query("DELETE FROM applied WHERE " + abandoned)
		return err
	})
}
