package external

import (
	"crypto/rand"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// reader keeps read-only statements from committing anything. Marking their transaction isn't
// enough: up to PostgreSQL 15, set_config can remove the mark, and NOTIFY ignores it.
//
// Outside of a transaction, such a statement is rolled back at once. In one, its local settings and
// locks must last, so COMMIT rolls back to a savepoint from before the first of them. The
// transaction is then committed, which SERIALIZABLE needs. Settings of the session are made again
// before that.
//
// A reader describes one transaction.
type reader struct {
	writer bool   // a statement was allowed to write, so read-only ones are rolled back at once
	guard  string // the name of the savepoint, once it exists

	redo     []step // the guest's settings and savepoints since then, unless there are too many
	redoSize int    // of all of them, in bytes
	sets     bool   // there are settings among them
}

// The steps of a COMMIT are sent before any answer is read, so their answers must fit into a
// socket's buffer. With these costs, there are at most 1,024.
const (
	maxRedo  = 1 << 20
	stepCost = 1 << 10
)

var (
	beginNested = steps("SAVEPOINT wasmatrix_read_only", "SET TRANSACTION READ ONLY")
	keepNested  = steps("RELEASE wasmatrix_read_only")
	undoNested  = steps("ROLLBACK TO wasmatrix_read_only", "RELEASE wasmatrix_read_only")

	chains = regexp.MustCompile(`(?i)^(COMMIT|END|ROLLBACK|ABORT)(\s+(WORK|TRANSACTION))?\s+AND\s+CHAIN[\s;]*$`)

	errTooManySettings = capability.Errorf(capability.Exhausted,
		"the transaction was rolled back: without %s, one that changes the session can have %d settings and savepoints, "+
			"or %d MiB of them; use SET LOCAL", capability.SQLWrite, maxRedo/stepCost, maxRedo>>20)
)

// read runs a read-only statement.
func (p *postgres) read(st capability.Statement, out *result) (err error) {
	var isControl bool
	if st.Text, isControl, err = classify(st.Text, postgresControl); err != nil {
		return err
	}
	switch before := p.conn.TxStatus(); {
	case isControl:
		return p.control(st, out)
	case before == idle:
		return p.readAlone(st, out)
	case before == aborted, p.reader.writer:
		return p.exchange(beginNested, st, undoNested, out)
	}
	if err := p.exchange(append(p.reader.protect(), beginNested...), st, keepNested, out); err != nil {
		return err
	}
	settings, err := p.settings(configured(st))
	for _, s := range settings {
		p.reader.note(s, true)
	}
	return err
}

// readAlone runs a read-only statement outside of a transaction.
func (p *postgres) readAlone(st capability.Statement, out *result) error {
	names, end := configured(st), steps("ROLLBACK")
	if names != nil {
		end = nil
	}
	err := p.exchange(steps("BEGIN READ ONLY"), st, end, out)
	if err == nil && names != nil {
		var settings []step
		if settings, err = p.settings(names); err == nil {
			_, err = p.do(append(steps("ROLLBACK"), settings...))
		}
	}
	p.rollBack() // an error has skipped the end
	return err
}

// control runs a statement that controls the transaction or the session.
func (p *postgres) control(st capability.Statement, out *result) error {
	r := &p.reader
	word, _ := capability.Keyword(st.Text)
	commits := r.guard != "" && !r.writer && (word == "COMMIT" || word == "END") && p.conn.TxStatus() != aborted
	var begin []step
	switch lower := strings.ToLower(st.Text); {
	case commits && r.sets && r.redoSize > maxRedo:
		p.rollBack()
		return errTooManySettings
	case commits:
		if begin = steps("ROLLBACK TO " + r.guard); r.sets {
			begin = append(begin, r.redo...)
		}
	case word != "SAVEPOINT" || r.writer:
	case strings.Contains(lower, "u&") || r.guard != "" && strings.Contains(lower, r.guard): // it would hide the guard
		return capability.Errorf(capability.InvalidRequest, "a read-only guest can't give a savepoint this name; choose a plain one")
	case p.conn.TxStatus() == working: // releasing an older savepoint would release the guard
		begin = r.protect()
	}
	err := p.exchange(begin, st, nil, out)
	switch sets := setsSession(st.Text); {
	case err != nil && commits:
		p.rollBack()
	case err != nil:
	case chains.MatchString(st.Text):
		*r = reader{}
	case r.guard != "" && (sets || slices.Contains([]string{"SAVEPOINT", "RELEASE", "ROLLBACK"}, word)):
		r.note(step{text: st.Text}, sets)
	}
	return err
}

// protect returns the step that creates the guard, unless that exists.
func (r *reader) protect() []step {
	if r.guard != "" {
		return nil
	}
	r.guard = "wasmatrix_" + strings.ToLower(rand.Text())
	return steps("SAVEPOINT " + r.guard)
}

// note remembers a step for COMMIT.
func (r *reader) note(s step, sets bool) {
	r.sets = r.sets || sets
	if r.redoSize += max(stepCost, len(s.text)+len(strings.Join(s.args, ""))); r.redoSize <= maxRedo {
		r.redo = append(r.redo, s)
	}
}

// settings returns the steps that give settings the values which they have now.
func (p *postgres) settings(names []string) (all []step, err error) {
	for _, name := range names {
		values, err := p.do([]step{{"SELECT pg_catalog.current_setting($1, true)", []string{name}}})
		if err != nil {
			return nil, err
		}
		for _, value := range values {
			all = append(all, setting(name, value))
		}
	}
	return all, nil
}
