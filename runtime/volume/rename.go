package volume

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// The volume and the catalog are two databases, and a rename may change both. So the volume stores
// a note with the catalog's update, in the same transaction as its own names. The catalog follows.
// After a crash, whoever opens the volume finds the note.

const (
	// The note is a symbolic link in a directory that no path leads to.
	noteDir, noteName = 0, "catalog"
	largestNote       = 4 << 20
	// leaseFor is how long other processes wait for one that has died while it changed paths.
	leaseFor = time.Minute
	// mostFormer is how many paths remember their database, besides those of the app's own.
	mostFormer = 1000
)

// update is one transaction of the catalog.
type update struct {
	ID      string `json:"id"`
	Process string `json:"process"`
	Steps   []step `json:"steps"`

	then func() // is called once the tables have it; may be nil
}

// step changes the path of a database. Temporary and removed ones have none.
type step struct {
	Ending string `json:"ending"`
	From   string `json:"from,omitempty"`
	To     string `json:"to,omitempty"`
	// State replaces that of the database. Without one, the program has moved the file.
	State *state `json:"state,omitempty"`
}

// state is a row of the table states.
type state struct {
	Disposable bool `json:"disposable"`
	Moved      bool `json:"moved"`

	process string
}

func newID() string { return rand.Text() }

// stored returns the path that the tables have for a known file.
func (c *Catalog) stored(file string) string {
	if c.known[file].temporary {
		return ""
	}
	return file
}

// lasting returns the path that the tables get for a new file.
func lasting(file string) string {
	if files.IsTemporary(file) {
		return ""
	}
	return file
}

// Move implements [files.Databases].
func (c *Catalog) Move(moves []files.Move, change func() error) error {
	return c.alone(func() error {
		var u update
		for _, m := range moves {
			if c.Name(m.From) == "" {
				return files.ErrNotExist
			}
			u.Steps = append(u.Steps, step{Ending: c.ending(c.Name(m.From)), From: c.stored(m.From), To: lasting(m.To)})
		}
		if err := c.spendRemoved(moves[0]); err != nil {
			return err
		}
		first, err := c.stateOf(c.Name(moves[0].From))
		if err != nil {
			return err
		}
		return c.commit(&u, change, func() {
			for _, m := range moves {
				e := c.known[m.From]
				switch delete(c.known, m.From); {
				case m.To != "":
					c.known[m.To] = entry{name: e.name, temporary: files.IsTemporary(m.To)}
				case e.name == c.cfg.App:
					c.cfg.Explain("%s was removed; the database %s keeps its rows until another file replaces them", m.From, e.name)
				case !first.Disposable:
					c.cfg.Explain("%s was removed; its rows stay until `wasmatrix sql --delete %s`", m.From, e.name)
				case !e.temporary:
					c.cfg.Explain("%s was removed; the history of the database %s has its rows", m.From, e.name)
				}
			}
		})
	})
}

// spendRemoved notes the version of a removed database to which others may still write.
func (c *Catalog) spendRemoved(m files.Move) error {
	name := c.Name(m.From)
	if m.To != "" || name != c.cfg.App && m.IfVersion == nil {
		return nil
	}
	if err := c.spend(name); err != nil {
		return err
	}
	if m.IfVersion != nil && *m.IfVersion != c.spent[name] {
		delete(c.spent, name)
		return fmt.Errorf("%w: somebody has just changed its rows", files.ErrBusy)
	}
	return nil
}

var errBusy = fmt.Errorf("%w: a connection is in a statement or a transaction", files.ErrBusy)

// Truncate implements [files.Databases].
func (c *Catalog) Truncate(file string, keep bool, change func() error) error {
	if err := c.finish(); err != nil {
		return err
	}
	name := c.Name(file)
	if c.cfg.Guest == nil {
		return errCommand
	}
	open, _ := c.cfg.Guest.Uses(name)
	attach := c.cfg.Guest.Detach(name)
	if attach == nil {
		return errBusy
	}
	var err error
	if keep && !c.known[file].temporary {
		err = c.alone(func() error { return c.hide(file, change) })
	} else {
		err = c.Move([]files.Move{{From: file}}, change)
	}
	if c.Name(file) != "" {
		attach(name)
	} else if open {
		c.truncated[file] = attach
	}
	return err
}

// hide removes a file for this run only. The update that stores its successor completes that.
func (c *Catalog) hide(file string, change func() error) error {
	name := c.Name(file)
	_, err := c.check(&update{Steps: []step{{Ending: c.ending(name), From: file}}})
	if err == nil {
		err = c.spend(name)
	}
	if err == nil {
		err = change()
	}
	if err == nil {
		c.hidden[file] = name
		delete(c.known, file)
	}
	return err
}

// Awaited implements [files.Databases].
func (c *Catalog) Awaited(file string) bool { return c.truncated[file] != nil }

var errCommand = fmt.Errorf("%w: only an SQLite file can replace it", files.ErrBusy)

// alone runs a function while no other process changes paths, and then deletes what is left over.
func (c *Catalog) alone(do func() error) error {
	if c.cfg.Guest == nil {
		return errCommand
	}
	if err := c.finish(); err != nil {
		return err
	}
	if err := c.takeLease(); err != nil {
		return err
	}
	err := do()
	if c.littered = true; c.pending == nil {
		if err := c.sweep(); err != nil {
			c.cfg.Explain("can't delete the databases of removed files yet: %s", err)
		}
		c.endLease()
	}
	return err
}

var errLeased = fmt.Errorf("%w: another process of the app is renaming or replacing databases", files.ErrBusy)

func (c *Catalog) takeLease() error {
	for began := time.Now(); ; {
		c.renewed = time.Now()
		err := c.transact(func(run Run) error {
			rows, err := run.rows(c.life, `REPLACE INTO lease SELECT 1, ?1, unixepoch() + ?2
				WHERE NOT EXISTS (SELECT 1 FROM lease WHERE process != ?1 AND until > unixepoch()) RETURNING 1`,
				c.owner, int(leaseFor.Seconds()))
			if err == nil && len(rows) == 0 {
				return errLeased
			}
			return err
		})
		if !errors.Is(err, errLeased) || time.Since(began) > leaseFor+patience || !retry.Pause(c.life, gatherFor) {
			return err
		}
	}
}

func (c *Catalog) endLease() {
	_, _ = c.query("DELETE FROM lease WHERE process = ?", c.owner) // it also ends by itself
}

// keepLease renews the lease if that is due. One that has expired is good unless another process
// has taken it since.
func (c *Catalog) keepLease() error {
	now := time.Now()
	if now.Sub(c.renewed) < leaseFor/6 {
		return nil
	}
	rows, err := c.query("UPDATE lease SET until = unixepoch() + ? WHERE process = ? RETURNING 1", int(leaseFor.Seconds()), c.owner)
	if err != nil {
		return err
	} else if len(rows) == 0 {
		return errLeased
	}
	c.renewed = now
	return nil
}

// allSteps has the steps of the update ?1 for the app ?2, and validSteps those whose database is
// still at its old path.
const (
	allSteps = `WITH steps AS (SELECT value ->> 'ending' AS ending, ?2 || (value ->> 'ending') AS name, value ->> 'from' AS old,
  value ->> 'to' AS new, value -> 'state' AS state, value AS whole FROM json_each(?1, '$.steps')) `
	validSteps = allSteps + `SELECT count(*), json_object('steps', json_group_array(json(whole)), 'process', ?1 ->> 'process')
  FROM steps s CROSS JOIN databases d ON d.name = s.name AND d.path IS s.old`
)

var applySteps = []string{
	`INSERT INTO homes SELECT ending, old FROM steps WHERE old NOT NULL
  ON CONFLICT DO UPDATE SET path = NULL WHERE path != excluded.path`,
	// If another process has opened the file, its name doesn't return to an earlier path.
	`DELETE FROM former WHERE ending IN (SELECT ending FROM steps JOIN states USING (ending)
  WHERE old NOT NULL AND state IS NULL AND NOT moved AND process != ?1 ->> 'process')`,
	`INSERT INTO former SELECT old, ending FROM steps LEFT JOIN states USING (ending)
  WHERE old NOT NULL AND state IS NULL AND moved IS NOT 1 ON CONFLICT DO UPDATE SET ending = excluded.ending WHERE ending != ''`,
	`REPLACE INTO states SELECT ending, ?1 ->> 'process', coalesce(state ->> 'disposable', disposable, 0),
  coalesce(state ->> 'moved', 1) FROM steps LEFT JOIN states USING (ending)`,
	`UPDATE databases SET path = NULL WHERE name IN (SELECT name FROM steps)`,
	// Another process may have a database at a new path. It loses the path, but is never deleted.
	`DELETE FROM states WHERE ending IN (SELECT substr(name, length(?2) + 1) FROM databases WHERE path IN (SELECT new FROM steps))`,
	`UPDATE databases SET path = NULL WHERE path IN (SELECT new FROM steps)`,
	`UPDATE databases SET path = new FROM steps WHERE databases.name = steps.name`,
}

var errOutdated = fmt.Errorf("%w: another process of the app has renamed or replaced it; restart this one", files.ErrBusy)

// check completes an update, and returns it as a note if it fits the tables.
func (c *Catalog) check(u *update) (string, error) {
	u.ID, u.Process = newID(), c.owner
	note, err := json.Marshal(u)
	if err != nil {
		return "", err
	}
	if len(note) > largestNote {
		return "", fmt.Errorf("%w: %d databases are too many to rename at once", files.ErrTooLarge, len(u.Steps))
	}
	rows, err := c.query(validSteps, string(note), c.cfg.App)
	if err == nil && int(rows[0][0].Int) != len(u.Steps) {
		err = errOutdated
	}
	return string(note), err
}

// commit stores an update together with a change of the file system. remember applies the update
// to the known files.
func (c *Catalog) commit(u *update, change func() error, remember func()) error {
	steps := u.Steps
	for _, s := range steps {
		if name := c.hidden[s.To]; name != "" {
			u.Steps = append([]step{{Ending: c.ending(name), From: s.To}}, u.Steps...)
		}
	}
	note, err := c.check(u)
	if err != nil {
		return err
	}
	if v := c.volume; v != nil {
		err = v.withNote(note, change)
	} else {
		err = change()
	}
	if err != nil {
		return err
	}
	for _, s := range steps {
		delete(c.hidden, s.To)
	}
	remember()
	c.pending = u
	if err = c.finish(); err != nil && c.volume != nil { // it lasts as any rename in the volume does
		c.cfg.Explain("can't store the new paths of databases yet: %s", err)
		return nil
	}
	return err
}

// finish stores the pending update, if there is one. No file is opened or moved before that.
// If connections wait for the update, finish waits out an outage: the program may never make
// another call that would attach them.
func (c *Catalog) finish() error {
	final := []capability.Status{capability.InvalidRequest, capability.PermissionDenied, capability.Exhausted}
	for {
		err := c.storePending()
		if err == nil || c.pending.then == nil && len(c.truncated) == 0 || errors.Is(err, files.ErrNoSpace) ||
			slices.Contains(final, capability.FromError(err).Status) || !retry.Pause(c.life, gatherFor) {
			return err
		}
	}
}

func (c *Catalog) storePending() error {
	u, v := c.pending, c.volume
	if u == nil {
		return nil
	}
	if v != nil {
		if err := v.SyncClosed(c.life); err != nil {
			return err
		}
	}
	if err := c.transact(func(run Run) error { return c.apply(run, u) }); err != nil {
		return err
	}
	if c.pending = nil; v != nil {
		v.dropNote()
		// A later update of this process would make the note look new.
		if err := v.SyncClosed(c.life); err != nil {
			c.pending = u
			return err
		}
	}
	if u.then != nil {
		u.then()
	}
	return nil
}

const wasApplied = "SELECT 1 FROM applied WHERE process = ? AND id = ?"

func (c *Catalog) apply(run Run, u *update) error {
	if rows, err := run.rows(c.life, wasApplied, u.Process, u.ID); err != nil || len(rows) > 0 {
		return err
	}
	note, err := json.Marshal(u)
	if err != nil {
		return err
	}
	rows, err := run.rows(c.life, validSteps, string(note), c.cfg.App)
	if err != nil {
		return err
	}
	valid := string(rows[0][1].Bytes)
	for _, text := range applySteps {
		if _, err := run.rows(c.life, allSteps+text, valid, c.cfg.App); err != nil {
			return err
		}
	}
	_, err = run.rows(c.life, `REPLACE INTO applied VALUES (?, ?);
		DELETE FROM former WHERE ending != '' AND rowid <= (SELECT max(rowid) FROM former) - ?`, u.Process, u.ID, mostFormer)
	return err
}

// join gives the catalog its volume, and applies the volume's note to the known files.
func (c *Catalog) join(v *Volume) error {
	if c.volume = v; len(v.initial[noteDir]) == 0 {
		return nil
	}
	note := v.initial[noteDir][0]
	v.note, c.pending = note.File, &update{}
	err := json.Unmarshal([]byte(note.Target), c.pending)
	if err != nil || slices.ContainsFunc(c.pending.Steps, func(s step) bool { return !strings.HasPrefix(s.Ending+".", ".") }) {
		return capability.Errorf(capability.InvalidRequest, "%s has an invalid note about renamed databases", v.cfg.Bucket)
	}
	if !c.extended {
		return nil
	}
	if rows, err := c.query(wasApplied, c.pending.Process, c.pending.ID); err != nil || len(rows) > 0 {
		return err
	}
	for _, s := range c.pending.Steps {
		if name := c.cfg.App + s.Ending; s.From == "" || c.Name(s.From) == name {
			if delete(c.known, s.From); s.To != "" {
				c.known[s.To] = entry{name: name}
			}
		}
	}
	return nil
}

// withNote stores a note in the same batch as a change, unless that fails.
func (v *Volume) withNote(note string, change func() error) error {
	defer v.Together()()
	if err := change(); err != nil {
		return err
	}
	v.note = v.Create(files.Link, note)
	v.Link(noteDir, noteName, v.note)
	return nil
}

func (v *Volume) dropNote() {
	defer v.Together()()
	if v.note != 0 {
		v.Unlink(noteDir, noteName)
		v.Release(v.note)
		v.note = 0
	}
}
