package data

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// bucket stores each slot as a key.
type bucket struct {
	name      string
	revisions [slots]uint64 // of the acknowledged writes; 0 before the first
}

func (b *bucket) write(number int64, value []byte) call {
	id, slot := kv.NewCallID(), number%slots
	return func(ctx context.Context, n *node) error {
		revision, err := keysOf(n).Set(kv.WithCallID(ctx, id), b.name, strconv.FormatInt(slot, 10), value,
			capability.SetOptions{IfRevision: new(b.revisions[slot])})
		if err == nil {
			b.revisions[slot] = revision
		}
		return againIf(ctx, hasStatus(err, capability.Unavailable), err)
	}
}

func (b *bucket) read(ctx context.Context, n *node, slot int64) ([]byte, error) {
	return b.get(ctx, keysOf(n), slot)
}

func (b *bucket) readOwn(ctx context.Context, n *node, slot int64) ([]byte, error) {
	return b.get(ctx, keysOf(n).Own(), slot)
}

func (b *bucket) get(ctx context.Context, from *kv.Store, slot int64) ([]byte, error) {
	entry, err := from.Get(ctx, b.name, strconv.FormatInt(slot, 10))
	if hasStatus(err, capability.NotFound) {
		return nil, nil
	}
	return entry.Value, againIf(ctx, hasStatus(err, capability.Unavailable), err)
}

func keysOf(n *node) *kv.Store { return n.keys.Store(capability.TypeKV, capability.DefaultQuota) }

// database stores each slot as a row.
type database struct{ name string }

func (d database) write(number int64, value []byte) call {
	create, change := newCall(), newCall()
	text := "UPDATE slots SET number = ?1, value = ?2 WHERE slot = ?1 % ?3 AND number = ?1 - ?3 RETURNING 'written'"
	if number < slots {
		text = "INSERT INTO slots VALUES (?1 % ?3, ?1, ?2) RETURNING 'written'"
	}
	return func(ctx context.Context, n *node) error {
		if number == 0 {
			if _, err := d.run(ctx, n, create, "CREATE TABLE slots (slot INTEGER PRIMARY KEY, number, value)"); err != nil {
				return err
			}
		}
		blob := capability.Value{Kind: capability.Blob, Bytes: value}
		written, err := d.run(ctx, n, change, text, integer(number), blob, integer(slots))
		if err == nil && written == nil {
			return fmt.Errorf("write %d was acknowledged, but is not in its slot", number-slots)
		}
		return err
	}
}

func (d database) read(ctx context.Context, n *node, slot int64) ([]byte, error) {
	return d.run(ctx, n, newCall(), selectSlot, integer(slot))
}

const selectSlot = "SELECT value FROM slots WHERE slot = ?"

var limits = sql.Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience}

// readOwn is like read, from the node's own copy. Its error wraps errAgain if the node has no
// lease.
func (d database) readOwn(ctx context.Context, n *node, slot int64) ([]byte, error) {
	args := capability.Values{}.Append(integer(slot))
	statement := capability.Statement{Text: selectSlot, Args: args, State: &capability.SQLState{}}
	result, err := n.databases.Read(ctx, capability.TypeSQL, d.name, statement, limits)
	for value := range result.Rows.All() {
		return value.Bytes, err
	}
	return nil, againIf(ctx, errors.Is(err, sql.ErrElsewhere), err)
}

// run makes the next attempt of a call, and returns the first value of its result, or nil.
func (d database) run(ctx context.Context, n *node, c *sql.Call, text string, args ...capability.Value) ([]byte, error) {
	statement := capability.Statement{Text: text}
	for _, arg := range args {
		statement.Args = statement.Args.Append(arg)
	}
	conn := n.databases.Connect(capability.TypeSQL, d.name)
	defer conn.Close()
	result, _, err := conn.Run(ctx, *c, statement, limits)
	c.Attempt++
	for value := range result.Rows.All() {
		return value.Bytes, err
	}
	return nil, againIf(ctx, errors.Is(err, sql.ErrAgain), err)
}

func newCall() *sql.Call {
	c := &sql.Call{Began: time.Now()}
	_, _ = rand.Read(c.ID[:]) // never fails
	return c
}

func integer(n int64) capability.Value { return capability.Value{Kind: capability.Integer, Int: n} }

func hasStatus(err error, status capability.Status) bool {
	e := capability.FromError(err)
	return e != nil && e.Status == status
}

// againIf adds errAgain to an error that is temporary, or that the end of ctx may have caused.
func againIf(ctx context.Context, temporary bool, err error) error {
	if err != nil && (temporary || ctx.Err() != nil) {
		return errors.Join(errAgain, err)
	}
	return err
}
