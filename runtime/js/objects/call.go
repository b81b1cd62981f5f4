package jsobjects

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

func classes(c *native.Call) (any, error) {
	all := map[string]string{}
	for binding, class := range c.Classes {
		all[binding] = class.Name
	}
	return native.AsJSON(all)
}

func newID(c *native.Call) (any, error) {
	class := c.Classes[c.Text(0)]
	if c.Has(1) {
		return class.NamedID(c.Text(1)), nil
	}
	return class.UniqueID(), c.Random()
}

func hasID(c *native.Call) (any, error) {
	_, ok := c.Classes[c.Text(0)].Database(c.Text(1))
	return ok, nil
}

// calls are those that a run makes.
type calls struct {
	// Only the guest's goroutine uses these fields.
	stream io.ReadCloser // for the next message
	undo   func()        // takes back the last call

	mu      sync.Mutex               // guards the fields below
	last    map[string]chan struct{} // by database; closed when the last call is delivered
	replies native.Handles[objects.Message]
}

// Close ends the replies that the script has not taken.
func (all *calls) Close() {
	for _, m := range all.replies.All {
		m.Discard()
	}
}

// streamCost is about what the host needs for a stream between guests, in bytes.
const streamCost = 40 << 10

// stream gives the next message a body. Its promise is fulfilled when the receiver is done with it.
func stream(c *native.Call) (any, error) {
	body, err := jshttp.Upload(c, 0)
	if err != nil {
		return nil, err
	}
	all := native.State[calls](c.Run)
	all.message("").Discard()
	from, to := io.Pipe()
	reading, done := context.WithCancel(c.Ctx)
	all.stream = closer{from, done}
	if c.Process != nil {
		all.stream = closer{c.Process.Gate.Body(reading, from), done}
	}
	context.AfterFunc(reading, func() { to.CloseWithError(errors.New("its sender has ended")) })
	return native.Later(func(context.Context) (any, error) {
		go func() { // it ends when the script closes the body, or the run ends
			defer done()
			_, err := io.Copy(to, body)
			to.CloseWithError(err)
		}()
		<-reading.Done()
		return nil, nil
	}), nil
}

type closer struct {
	io.Reader

	done func()
}

// Close implements [io.Closer].
func (c closer) Close() error {
	c.done()
	return nil
}

func (all *calls) message(value string) objects.Message {
	m := objects.Message{Value: value, Stream: all.stream}
	all.stream = nil
	return m
}

// takeMessage returns an argument with the stream that was given for it.
func takeMessage(c *native.Call, n int) (objects.Message, error) {
	m := native.State[calls](c.Run).message(c.Text(n))
	if len(m.Value) > objects.MaxValue {
		m.Discard()
		return m, native.RangeError("the arguments or the result of a call have more than 32 MiB: pass a stream")
	}
	return m, nil
}

// call takes a binding and an id, or else a service. The name, the value, and whether the reply may
// have a socket follow.
func call(c *native.Call) (any, error) {
	all, target := native.State[calls](c.Run), c.Text(0)
	all.undo = nil
	session, err := c.GrantedLater()
	if err != nil || c.Components == nil {
		return nil, cmp.Or(err, errors.New("this guest can't call others"))
	}
	out := &objects.Call{Call: fact.Call{Upgrade: c.Bool(4)}, Cause: c.Cause()}
	if out.Database, err = allowedDatabase(c, session); err != nil {
		return nil, err
	}
	if c.Has(2) && len(c.Text(2)) <= objects.MaxName {
		out.Name = new(c.Text(2))
	}
	if out.Message, err = takeMessage(c, 3); err != nil {
		return nil, err
	}
	before, components := all.line(out), c.Components
	return native.Later(func(ctx context.Context) (any, error) {
		defer out.Delivered()
		began := time.Now()
		if before != nil {
			select {
			case <-before:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if err := session.Gate.Pass(ctx); err != nil { // it may have closed during that wait
			return nil, err
		}
		m, err := components.Send(ctx, target, out)
		if session.Watch != nil {
			session.Watch(capability.Step{Type: "call", Operation: target, Took: time.Since(began), Failed: err != nil})
		}
		return all.outcome(m, err)
	}), nil
}

// allowedDatabase returns the database of the object that is called, or "" for an entrypoint. It
// returns an error unless the script may call that.
func allowedDatabase(c *native.Call, session *capability.Session) (string, error) {
	if !c.Has(1) {
		return "", session.MayCall(capability.TypeHTTP, c.Text(0))
	}
	class, bound := c.Classes[c.Text(0)]
	switch database, valid := class.Database(c.Text(1)); {
	case !valid || !bound:
		return "", native.TypeError("Durable Object ID is not valid for this namespace.")
	case class.App != fact.AppOf(session.Caller().Name):
		return database, session.MayCall(capability.TypeHTTP, class.App+"/")
	default:
		return database, nil
	}
}

// line puts a call behind the last one to its object. It returns nil, or a channel that is closed
// when that is delivered.
func (all *calls) line(out *objects.Call) <-chan struct{} {
	if out.Database == "" {
		out.Delivered, all.undo = func() {}, out.Discard
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.last == nil {
		all.last = map[string]chan struct{}{}
	}
	before, own := all.last[out.Database], make(chan struct{})
	all.last[out.Database] = own
	out.Delivered = sync.OnceFunc(func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if close(own); all.last[out.Database] == own {
			delete(all.last, out.Database)
		}
	})
	all.undo = func() {
		out.Discard()
		all.mu.Lock()
		defer all.mu.Unlock()
		all.last[out.Database] = before
	}
	return before
}

// uncall takes back a call that the event loop has refused.
func uncall(c *native.Call) (any, error) {
	all := native.State[calls](c.Run)
	if all.message("").Discard(); all.undo != nil {
		all.undo()
	}
	return nil, nil
}

// outcome returns the value of a reply, or a number for open if it has more.
func (all *calls) outcome(m objects.Message, err error) (any, error) {
	if e, ok := errors.AsType[*objects.Error](err); ok {
		return nil, native.Coded(string(e.Failure), "%s", e.Message)
	}
	if err != nil || m.Stream == nil && m.Socket == nil {
		return m.Value, err
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.replies.All) >= mostLinks {
		m.Discard()
		return nil, errManyLinks
	}
	return []any{m.Value, all.replies.Add(objects.Message{Stream: m.Stream, Socket: m.Socket})}, nil
}

// open returns the numbers of the stream and the socket of a reply, or 0 for each that it lacks.
func open(c *native.Call) (any, error) {
	all, number := native.State[calls](c.Run), c.Int(0)
	all.mu.Lock()
	m := all.replies.All[number]
	delete(all.replies.All, number)
	all.mu.Unlock()
	body, err := addStream(c.Run, m.Stream)
	link, linkErr := addLink(c.Run, m.Socket)
	return []any{body, link}, cmp.Or(err, linkErr)
}

func addStream(r *native.Run, stream io.ReadCloser) (int, error) {
	if stream == nil {
		return 0, nil
	}
	return jshttp.AddBody(r, stream, streamCost)
}
