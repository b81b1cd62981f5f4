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
		if rows, err := c.query("SELECT 1 FROM databases WHERE path = ?", file); err != nil || len(rows) > 0 {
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
	st := capability.Statement{Text: capability.LoadFile, OfNode: true}
	st.Args = st.Args.Append(valueOf(l.at)).Append(valueOf(part))
	_, err := l.run(l.catalog.life, st)
	if err != nil && strings.Contains(err.Error(), `"WASMATRIX": syntax error`) {
		return errOldLeader
	}
	return err
}

var errOldLeader = capability.Errorf(capability.Unavailable,
	"the leader of the databases has version 0.4, which can't load or delete one for a process; upgrade all voters")

// load replaces a database by what a function writes. If that is nothing, it deletes the database.
func (c *Catalog) load(database string, write func(io.Writer) error) error {
	run, done := c.cfg.Connect(database)
	defer done()
	l := &loader{catalog: c, run: run}
	if err := l.send([]byte{}); err != nil {
		return err
	}
	if err := write(l); err != nil {
		return err
	}
	return l.send(nil)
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
	c.Replaced(file)
	if err := c.finish(); err != nil {
		return err
	}
	e := c.known[file]
	if c.extended {
		s, err := c.stateOf(e.name)
		if c.owns(s) && (s.Moved || s.process != c.owner) {
			_, err = c.query("UPDATE states SET moved = 0, process = ? WHERE ending = ?", c.owner, c.ending(e.name))
		}
		if err != nil && capability.FromError(err).Status != capability.PermissionDenied { // a process may only read
			return err
		}
	}
	e.opened = true
	c.known[file] = e
	c.attach(file)
	return nil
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
	s, err := c.stateOf(name)
	if open, _ := c.cfg.Guest.Uses(name); err != nil || file == "" && s.Disposable && !open {
		return err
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
	if err != nil || from == c.cfg.App { // queues write to it at any time, and stay with the name
		return err
	}
	after, err := c.version(from)
	if err == nil && after != before {
		return errWritten
	}
	return err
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
		if err := c.load(name, func(io.Writer) error { return nil }); err != nil {
			return fmt.Errorf("delete %s: %w", name, err)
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
	if err := c.finish(); err != nil || !c.littered || !c.extended || c.cfg.Guest == nil {
		return err
	}
	if names, err := c.unused(); len(names) == 0 {
		return err
	}
	return c.alone(func() error {
		_, err := c.query("DELETE FROM applied WHERE " + abandoned)
		return err
	})
}
