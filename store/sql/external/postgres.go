package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// postgres is a session with PostgreSQL. pgconn connects and cancels. Statements are sent as
// messages of the protocol, so that a read-only one takes one round trip with its guards.
type postgres struct {
	conn   *pgconn.PgConn
	config *pgconn.Config
	types  map[uint32]string // names by OID
	failed bool
	reader reader
	pooler *pooler // nil if the node talks to the server itself
}

// The states of a transaction.
const (
	idle    = 'I'
	working = 'T'
	aborted = 'E'
)

// step is a statement of the node.
type step struct {
	text string
	args []string
}

func steps(texts ...string) []step {
	all := make([]step, len(texts))
	for n, text := range texts {
		all[n].text = text
	}
	return all
}

func (p *postgres) run(st capability.Statement, out *result) (err error) {
	before := p.conn.TxStatus()
	if before == idle {
		p.reader = reader{}
	}
	if st.ReadOnly {
		err = p.read(st, out)
	} else {
		p.reader.writer = true
		err = p.exchange(nil, st, nil, out)
	}
	if err != nil {
		return err
	}
	if p.pooler != nil {
		p.pooler.ran(st)
	}
	if word, _ := capability.Keyword(st.Text); before == aborted && (word == "COMMIT" || word == "END") {
		return &capability.Error{
			Status: capability.InvalidRequest, Code: "25P02",
			Message: "the transaction was rolled back instead of committed, because one of its statements had failed",
		}
	}
	return nil
}

// exchange runs a guest's statement between steps of the node.
func (p *postgres) exchange(begin []step, st capability.Statement, end []step, out *result) (err error) {
	a := answer{out: out, skip: len(begin), keep: 1}
	// Only a text without arguments that may write can contain several statements.
	simple := !st.ReadOnly && len(st.Args) == 0
	if p.pooler != nil {
		mark := p.pooler.mark
		if p.conn.TxStatus() == idle {
			if mark, err = p.claim(); err != nil {
				out.unsent = true
				p.rollBack()
				return err
			}
			begin, simple = append(steps("COMMIT"), begin...), simple && needsQuery(st.Text)
			a.skip++
			defer func() {
				if a.skip < len(begin) {
					p.pooler.mark = mark
				} else { // the transaction of the claim is still open
					p.rollBack()
				}
			}()
		}
		if word, rest := capability.Keyword(st.Text); erasesMark.MatchString(word + rest) {
			end, simple = append(end, setting(markSetting, mark)), false
		}
	}
	if simple {
		a.keep = -1
		for _, s := range slices.Backward(begin) {
			st.Text = s.text + ";" + st.Text
		}
		p.conn.Frontend().SendQuery(&pgproto3.Query{String: st.Text})
	} else if err := p.send(begin, st, end); err != nil {
		return err
	}
	if err := p.receive(a.take); err != nil {
		return err
	}
	return p.nameTypes(out.Columns, a.fields)
}

// send queues a single statement between steps.
func (p *postgres) send(begin []step, st capability.Statement, end []step) error {
	bind, err := p.bind(st)
	if err != nil {
		return err
	}
	to := p.conn.Frontend()
	p.queue(begin)
	to.SendParse(&pgproto3.Parse{Query: st.Text})
	to.SendBind(bind)
	to.SendDescribe(&pgproto3.Describe{ObjectType: 'P'})
	to.SendExecute(&pgproto3.Execute{})
	p.queue(end)
	to.SendSync(&pgproto3.Sync{})
	return nil
}

func (p *postgres) queue(all []step) {
	to := p.conn.Frontend()
	for _, s := range all {
		bind := &pgproto3.Bind{}
		for _, arg := range s.args {
			bind.Parameters = append(bind.Parameters, append([]byte{}, arg...))
		}
		to.SendParse(&pgproto3.Parse{Query: s.text})
		to.SendBind(bind)
		to.SendExecute(&pgproto3.Execute{})
	}
}

// do runs steps in one batch, which a pooler can't divide. It returns their values that aren't
// NULL.
func (p *postgres) do(all []step) (values []string, err error) {
	p.queue(all)
	p.conn.Frontend().SendSync(&pgproto3.Sync{})
	err = p.receive(func(message pgproto3.BackendMessage) {
		if row, ok := message.(*pgproto3.DataRow); ok && len(row.Values) > 0 && row.Values[0] != nil {
			values = append(values, string(row.Values[0]))
		}
	})
	return values, err
}

// rollBack ends the transaction, if there is one.
func (p *postgres) rollBack() {
	if p.inTransaction() && !p.failed {
		_, err := p.do(steps("ROLLBACK"))
		p.failed = err != nil
	}
}

// receive sends what is queued, and passes messages to take until the server is ready for more. It
// returns the first error of the server.
func (p *postgres) receive(take func(pgproto3.BackendMessage)) (rejection error) {
	err := p.conn.Frontend().Flush()
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = p.conn.ReceiveMessage(context.Background())
		switch m := message.(type) {
		case nil:
		case *pgproto3.ReadyForQuery:
			return rejection
		case *pgproto3.ErrorResponse:
			rejection = cmp.Or(rejection, error(pgconn.ErrorResponseToPgError(m)))
		case *pgproto3.CopyInResponse:
			p.conn.Frontend().Send(&pgproto3.CopyFail{Message: "guests can't send data for COPY; use INSERT"})
			err = p.conn.Frontend().Flush()
		default:
			if take != nil {
				take(m)
			}
		}
	}
	p.failed = true
	if _, ok := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); ok {
		return capability.ErrTooManyRows
	}
	return err
}

func (p *postgres) inTransaction() bool { return p.conn.TxStatus() != idle }

func (p *postgres) broken() bool { return p.failed }

func (p *postgres) ping() error {
	p.conn.Frontend().SendSync(&pgproto3.Sync{})
	return p.receive(nil)
}

func (p *postgres) refusesWrites() (bool, error) {
	// reset_val ignores what the guest has set.
	values, err := p.do(steps("SELECT pg_catalog.pg_is_in_recovery()",
		"SELECT reset_val::pg_catalog.bool FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only'"))
	return slices.Contains(values, "t"), err
}

func (p *postgres) reset() error {
	if p.pooler != nil {
		*p.pooler = pooler{}
	}
	_, err := p.do(append(p.discarding(), reseed()))
	return err
}

// discarding returns the steps that reset the session.
func (p *postgres) discarding() []step {
	if p.inTransaction() {
		return steps("ROLLBACK", "DISCARD ALL")
	}
	return steps("DISCARD ALL")
}

// reseed follows DISCARD ALL. That keeps the seed, with which a guest could choose the next one's
// random numbers.
func reseed() step {
	seed := 2*rand.Float64() - 1 //nolint:gosec // the global source is unpredictable
	return step{text: fmt.Sprintf("SELECT pg_catalog.setseed(%v)", seed)}
}

func (p *postgres) quit() { _ = p.conn.Close(context.Background()) }

// answer turns the server's messages into a result.
type answer struct {
	out *result
	// skip statements precede those of the guest, of which there are keep; negative for any number.
	skip, keep int
	fields     []pgproto3.FieldDescription // of the rows in out, without names
	open       bool                        // the current statement has described its rows
}

func (a *answer) take(message pgproto3.BackendMessage) {
	if a.keep == 0 {
		return
	}
	switch m := message.(type) {
	case *pgproto3.RowDescription:
		columns := make([]capability.Column, len(m.Fields))
		a.fields, a.open = slices.Clone(m.Fields), true
		for n, f := range m.Fields {
			columns[n].Name, a.fields[n].Name = string(f.Name), nil
		}
		a.out.start(columns)
	case *pgproto3.DataRow:
		for n, value := range m.Values[:min(len(m.Values), len(a.fields))] {
			a.out.add(postgresValue(a.fields[n], value))
		}
	case *pgproto3.CopyOutResponse: // one row per line
		a.fields, a.open = []pgproto3.FieldDescription{{DataTypeOID: oidText, Format: int16(m.OverallFormat)}}, true
		a.out.start([]capability.Column{{Name: "copy"}})
	case *pgproto3.CopyData:
		if len(a.fields) == 1 {
			a.out.add(postgresValue(a.fields[0], m.Data))
		}
	case *pgproto3.CommandComplete:
		a.complete(pgconn.NewCommandTag(string(m.CommandTag)))
	}
}

func (a *answer) complete(tag pgconn.CommandTag) {
	if a.skip > 0 {
		a.skip--
		return
	}
	if !a.open {
		a.fields = nil
		a.out.start(nil)
	}
	switch word, _ := capability.Keyword(tag.String()); word {
	case "INSERT", "UPDATE", "DELETE", "MERGE":
		a.out.Changes += tag.RowsAffected()
	case "COMMIT":
		a.out.committed = true
	}
	a.keep, a.open = a.keep-1, false
}
