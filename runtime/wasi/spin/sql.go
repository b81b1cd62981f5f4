package spin

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// Limits on the memory of the host for asynchronous statements.
const (
	// maxStatements is how many run at once outside of transactions. As many may run in transactions,
	// so that one can end while others wait for its locks.
	maxStatements = 4
	// maxUnread is the size of waiting statements and unread rows above which no statement begins.
	maxUnread = 2 * capability.MaxRows
)

// statements is the state of a guest's databases. The session has the connections themselves.
type statements struct {
	last            uint32 // the number of the last connection
	outside, inside int    // running statements, outside of transactions and in them
	unread          int    // bytes
}

// databaseOf is a connection of one of Spin's interfaces.
type database struct {
	capability.Connection

	guest                 *world.Guest
	state                 capability.SQLState
	busy, inTransaction   bool
	changes, lastInsertID int64
}

// Drop implements [abi.Dropper].
func (d *database) Drop(ctx context.Context) {
	d.guest.Block(ctx, func() { d.guest.Granted.Session.Disconnect(d.Number) })
}

// openDatabase returns a connection, or an error unless the instance may read the database and the
// provider has this dialect.
func openDatabase(c world.Call, capabilityID, name string, want capability.Dialect) (*database, error) {
	var dialect capability.Dialect
	err := c.Ask(func(s *capability.Session) (err error) {
		dialect, err = s.CheckDatabase(c.Context, capabilityID, name)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case dialect != want:
		return nil, capability.Errorf(capability.Unavailable,
			"provider %q has a %s database, not %s: use Spin's interface for %[2]s, or another provider", capabilityID, dialect, want)
	}
	all := world.State[statements](c.Guest)
	all.last++
	id := capability.Connection{Number: all.last, CapabilityID: capabilityID, Database: name}
	return &database{Connection: id, guest: c.Guest}, nil
}

func databaseOf(c world.Call) *database { return c.Arg(0).Object().(*database) }

// arguments collects the arguments of a statement, and stops when they are too large.
type arguments struct {
	world.Call

	values capability.Values
	items  int
	err    error
}

// fits reports whether the arguments may grow by some bytes. It counts as one step of work.
func (a *arguments) fits(bytes int) bool {
	if a.items++; a.items%itemsPerTurn == 0 {
		a.Yield(a.Context)
	}
	if a.err == nil && len(a.values)+bytes > capability.MaxArguments {
		a.err = capability.Errorf(capability.Exhausted, "the arguments have more than %d bytes", capability.MaxArguments)
	}
	return a.err == nil
}

// itemsPerTurn is how many values are converted before other guests may compute.
const itemsPerTurn = 1024

func (a *arguments) add(v capability.Value) {
	if a.fits(len(v.Bytes)) {
		a.values = a.values.Append(v)
	}
}

func (a *arguments) addText(text string) {
	a.add(capability.Value{Kind: capability.Text, Bytes: []byte(text)})
}

// text returns a string of the guest, or nothing if it is too long.
func (a *arguments) text(v abi.Value) string {
	if !a.fits(v.TextSize()) {
		return ""
	}
	return v.Text(capability.MaxArguments)
}

// addCase adds a case of a variant. Spin's interfaces number the cases differently, so it goes by
// their names.
func (a *arguments) addCase(variant abi.Value) {
	which, v := variant.Case()
	switch name := variant.Type().Fields[which].Name; name {
	case "null", "db-null":
		a.add(capability.Value{})
	case "boolean":
		a.add(capability.Value{Kind: capability.Boolean, Int: int64(min(v.Uint(), 1))})
	case "integer", "int8", "int16", "int32", "int64":
		a.add(capability.Value{Kind: capability.Integer, Int: v.Int()})
	case "uint8", "uint16", "uint32", "uint64":
		a.add(unsigned(v.Uint()))
	case "real", "floating32", "floating64":
		a.add(capability.Value{Kind: capability.Real, Float: v.Float()})
	case "text", "str", "uuid", "decimal":
		a.addText(a.text(v))
	case "blob", "binary":
		a.add(capability.Value{Kind: capability.Blob, Bytes: v.Bytes()})
	case "jsonb":
		a.add(capability.Value{Kind: capability.Text, Bytes: v.Bytes()})
	default:
		a.addText(a.postgresText(name, v))
	}
}

// statementOf reads the statement of a method, and its arguments.
func statementOf(c world.Call) (capability.Statement, error) {
	if size := c.Arg(1).TextSize(); size > capability.MaxStatement {
		return capability.Statement{}, capability.Errorf(capability.Exhausted,
			"the statement has %d bytes; the limit is %d: pass large values as arguments", size, capability.MaxStatement)
	}
	a, items := arguments{Call: c}, c.Arg(2).Items()
	for i := 0; i < items.Len() && a.err == nil; i++ {
		a.addCase(items.At(i))
	}
	return capability.Statement{Text: c.Arg(1).Text(capability.MaxStatement), Args: a.values}, a.err
}

// runner runs a statement for a method: runNow or runBeside.
type runner func(world.Call, *database, capability.Statement) (capability.Result, error)

// execute runs the statement of a method.
func execute(c world.Call, run runner) (capability.Result, error) {
	d := databaseOf(c)
	st, err := statementOf(c)
	if err != nil {
		return capability.Result{}, err
	}
	st.State = &d.state
	r, err := run(c, d, st)
	if c.Charge(c.Context, r.Computed); err != nil {
		return r, err
	}
	// As in SQLite, other statements leave the number of changes as it is.
	switch word, _ := capability.Keyword(st.Text); {
	case r.Changes > 0, word == "INSERT", word == "UPDATE", word == "DELETE", word == "REPLACE":
		d.changes = r.Changes
	}
	d.lastInsertID = r.LastInsertID
	return r, nil
}

// runNow runs a statement while the whole guest waits.
func runNow(c world.Call, d *database, st capability.Statement) (r capability.Result, err error) {
	c.Block(c.Context, func() { r, err = runAfterFiles(c.Context, c.Guest, c.Session, d.Connection, st) })
	d.inTransaction = r.InTransaction
	return r, err
}

// runAfterFiles runs a statement. One that may commit waits for the files that its rows may name.
func runAfterFiles(
	ctx context.Context, g *world.Guest, s *capability.Session, conn capability.Connection, st capability.Statement,
) (capability.Result, error) {
	if s == nil { // a dependency was handed the connection
		return capability.Result{}, world.ErrNoGrants
	}
	if g.Process != nil && capability.MayCommit(st.Text) {
		if err := g.AwaitFiles(ctx); err != nil {
			return capability.Result{}, err
		}
	}
	return s.Run(ctx, conn, st)
}

// runBeside runs a statement while other tasks of the guest go on. If the guest cancels the call or
// ends, the statement is interrupted.
func runBeside(c world.Call, d *database, st capability.Statement) (r capability.Result, err error) {
	all := world.State[statements](c.Guest)
	if all.unread > maxUnread {
		return r, capability.Errorf(capability.Exhausted,
			"waiting statements and unread rows have more than %d MiB; read or drop the streams of rows", maxUnread>>20)
	}
	defer all.keep(len(st.Text) + len(st.Args))()
	running := func() *int {
		if d.inTransaction {
			return &all.inside
		}
		return &all.outside
	}
	c.Wait(world.Until(func() bool { return !d.busy && *running() < maxStatements }))
	count := running()
	d.busy = true
	*count++

	ctx, cancel := context.WithCancel(c.Context)
	var done atomic.Bool
	ended, session, end := make(chan struct{}), c.Session, c.BeginCall()
	go func() {
		defer close(ended)
		defer end()
		defer done.Store(true)
		defer func() {
			if p := recover(); p != nil { // it must end only this statement, not the node
				err = capability.Errorf(capability.Internal, "internal error in a statement: %v", p)
			}
		}()
		r, err = runAfterFiles(ctx, c.Guest, session, d.Connection, st)
	}()
	defer func() {
		cancel()
		<-ended
		d.busy, d.inTransaction = false, r.InTransaction
		*count--
	}()
	c.Wait(world.Until(done.Load))
	return r, err
}

// keep counts memory of the host until the returned function is called.
func (s *statements) keep(bytes int) (release func()) {
	s.unread += bytes
	return func() { s.unread -= bytes }
}

// rowWriter writes the first row of some values, and returns the others.
type rowWriter func(to abi.Slot, rows capability.Values) capability.Values

// setRows writes all rows of a result as a list.
func setRows(to abi.Slot, r *capability.Result, write rowWriter) {
	values, _ := r.Rows.Count() // they come from the database
	out, rows := to.SetLen(values/max(1, len(r.Columns))), r.Rows
	for i := range out.Len() {
		rows = write(out.At(i), rows)
	}
}

// streamRows writes a stream with the rows of a result, and a future that tells that it was
// complete. They are the second and third field of a tuple.
func streamRows(c world.Call, to abi.Slot, rows capability.Values, write rowWriter) {
	data, end := to.Field(1).SetChannel(), to.Field(2).SetChannel()
	release := world.State[statements](c.Guest).keep(len(rows))
	c.Go(func(*abi.Call) {
		defer release()
		for len(rows) > 0 {
			room, open := data.Room()
			if !open {
				break
			}
			n := 0
			for ; n < room.Len() && len(rows) > 0; n++ {
				rows = write(room.At(n), rows)
			}
			data.Wrote(n)
		}
		data.Close()
	})
	// The statement has ended. In Spin, too, a guest can await that without reading a few rows.
	end.SendLater(c.Context, nil, func(to abi.Slot) { to.SetCase(abi.OK) })
}

// caseOf returns the number of the case with a name, or -1 if this version of the type lacks it.
func caseOf(t *abi.Type, name string) int {
	for n := range t.Fields {
		if t.Fields[n].Name == name {
			return n
		}
	}
	return -1
}

// setNamed chooses a case by its name, and returns the place of its value.
func setNamed(to abi.Slot, name string) abi.Slot { return to.SetCase(caseOf(to.Type(), name)) }

// splitAddress splits PROVIDER/DATABASE. The database "default" is the instance's own.
func splitAddress(address string) (capabilityID, name string) {
	capabilityID, name, _ = strings.Cut(address, "/")
	if name == "default" {
		name = ""
	}
	return capabilityID, name
}
