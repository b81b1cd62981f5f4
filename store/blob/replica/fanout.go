package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

const (
	// queuedChunks is how far a holder may be behind the body. The body waits when a queue is full.
	queuedChunks = 8
	// An upload waits for a holder that takes nothing: for spareStall if it can do without that one,
	// and for neededStall if it can't, also for the sync.
	spareStall  = 2 * time.Second
	neededStall = 30 * time.Second
	// leastLinger is how long a stored blob waits at least for the holders that it didn't need.
	leastLinger = 50 * time.Millisecond
)

// chunk is a part of a body on its way to several holders.
type chunk struct {
	buffer *blob.Buffer
	data   []byte
	last   bool
	users  atomic.Int32
}

// readChunk returns a chunk that the caller must release.
func readChunk(body io.Reader) (c *chunk, err error) {
	c = &chunk{buffer: blob.GetBuffer()}
	c.users.Store(1)
	if c.data, c.last, err = blob.Fill(body, c.buffer[:]); err != nil {
		c.release()
	}
	return c, err
}

func (c *chunk) release() {
	if c.users.Add(-1) == 0 {
		blob.PutBuffer(c.buffer)
	}
}

// fanout writes one content to all holders at once.
type fanout struct {
	ctx     context.Context
	engine  *Engine
	legs    []*leg
	needed  int           // voters
	ended   chan *leg     // has room for all
	written atomic.Uint64 // chunks, by all legs
	placing time.Time     // when the holders were told to place the content

	last *pb.WriteBlobContentRequest // set before the queues are closed
}

// leg is the way to one holder.
type leg struct {
	holder

	queue  chan *chunk
	cancel context.CancelFunc
	result error // of its goroutine; valid once the leg has come from ended

	// Only the upload's goroutine uses these.
	failure error
	placed  bool
}

// fanOut begins to write a content, whose size is 0 if it is unknown. The result must be closed.
func (e *Engine) fanOut(ctx context.Context, size int64) *fanout {
	holders, voters, working := e.holders(), 0, 0
	for _, h := range holders {
		if h.votes {
			voters++
		}
		if h.votes && h.Alive && !h.BadDisk {
			working++
		}
	}
	f := &fanout{ctx: ctx, engine: e, needed: voters/2 + 1, ended: make(chan *leg, len(holders))}
	for _, h := range holders {
		ctx, cancel := context.WithCancel(ctx)
		l := &leg{holder: h, queue: make(chan *chunk, queuedChunks), cancel: cancel}
		f.legs = append(f.legs, l)
		if h.BadDisk && working >= f.needed { // each hanging write would keep a thread of that node
			l.fail(errors.New("its disk hangs or fails"))
			continue
		}
		go func() { // nobody waits for it: a disk that hangs must not hold the upload back
			l.result = f.feed(ctx, e, l, size)
			f.ended <- l
		}()
	}
	return f
}

// feed passes the queue of a leg on to its holder.
func (f *fanout) feed(ctx context.Context, e *Engine, l *leg, size int64) error {
	to, err := e.sinkOn(ctx, l.Node, size)
	if err != nil {
		return err
	}
	defer to.close()
	for {
		select {
		case c, more := <-l.queue:
			if !more {
				return to.place(f.last)
			}
			err := to.write(c.data)
			f.written.Add(1)
			if c.release(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// send queues a chunk for all holders that are left.
func (f *fanout) send(c *chunk) error {
	for _, l := range f.legs {
		if err := f.enqueue(l, c); err != nil {
			return err
		}
	}
	return nil
}

func (f *fanout) enqueue(l *leg, c *chunk) error {
	c.users.Add(1)
	for began, stalls := time.Now(), 0; l.failure == nil && f.enough() == nil; {
		patience := neededStall
		if !l.votes || f.voters(func(l *leg) bool { return l.failure == nil }) > f.needed {
			patience = spareStall
			if !l.Alive || l.Aside {
				patience = leastLinger
			}
		}
		select {
		case l.queue <- c:
			return nil
		case ended := <-f.ended:
			f.note(ended)
		case <-time.After(patience - time.Since(began)):
			if began, stalls = time.Now(), stalls+1; patience != neededStall || !f.excused(stalls) {
				l.fail(fmt.Errorf("it has taken no data for %s", patience))
			}
		}
	}
	c.release()
	return f.enough()
}

// excused reports whether holders that have stalled so often may be waiting for room, while
// contents are copied to S3.
func (f *fanout) excused(stalls int) bool {
	if wish, _ := f.engine.cfg.Wish(); wish == "" || stalls > int(longestWait/neededStall) {
		return false
	}
	resp, _ := f.engine.ask(f.ctx, capability.DefaultTimeout, &request{Operation: opWaiting}) // no answer is no excuse
	return resp.GetWaiting()
}

func (l *leg) fail(err error) {
	if l.failure == nil {
		l.failure = err
		l.cancel()
	}
}

// note takes the result of a leg that has ended.
func (f *fanout) note(l *leg) {
	if l.result != nil {
		l.fail(l.result)
	}
	l.placed = l.result == nil
}

func (f *fanout) voters(counts func(*leg) bool) (n int) {
	for _, l := range f.legs {
		if l.votes && counts(l) {
			n++
		}
	}
	return n
}

// enough returns an error if too many voters have failed.
func (f *fanout) enough() error {
	if err := f.ctx.Err(); err != nil {
		return capability.FromError(err)
	}
	if f.voters(func(l *leg) bool { return l.failure == nil }) >= f.needed {
		return nil
	}
	status, reasons := capability.Unavailable, []string{}
	for _, l := range f.legs {
		if l.votes && l.failure != nil {
			reasons = append(reasons, fmt.Sprintf("node %s: %s", l.Name, rpc.FromError(l.failure).Message))
			if blob.Is(l.failure, capability.Exhausted) {
				status = capability.Exhausted
			}
		}
	}
	return capability.Errorf(status, "the blob was not stored: it needs %d voters; %s", f.needed, strings.Join(reasons, "; "))
}

// place has the holders complete the content. It returns the ids of those that have, as soon as
// they are enough.
func (f *fanout) place(hash content.Hash, checksum uint32) (ids []string, _ error) {
	f.last, f.placing = &pb.WriteBlobContentRequest{Sha256: hash[:], Checksum: checksum}, time.Now()
	for _, l := range f.legs {
		close(l.queue)
	}
	for stalls := 1; stall.Do(f.ctx, neededStall, f.awaitPlaced) != nil; stalls++ {
		if f.enough() == nil && !f.excused(stalls) {
			for _, l := range f.legs {
				if !l.placed {
					l.fail(fmt.Errorf("it has not synced its disk within %s", neededStall))
				}
			}
		}
		if err := f.enough(); err != nil {
			return nil, err
		}
	}
	for _, l := range f.legs {
		if l.placed {
			ids = append(ids, l.ID)
		}
	}
	return ids, nil
}

// awaitPlaced waits until enough voters have placed the content, or too many have failed.
func (f *fanout) awaitPlaced(ctx context.Context) error {
	stall.Follow(ctx, f.written.Load) // the queues may still be full
	for f.voters(func(l *leg) bool { return l.placed }) < f.needed {
		if err := f.enough(); err != nil {
			return err
		}
		select {
		case l := <-f.ended:
			f.note(l)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// linger gives the other live holders as much time again as the upload's end has taken. One that is
// slower has to fetch the content later.
func (f *fanout) linger() {
	late := time.After(min(leastLinger+time.Since(f.placing), spareStall))
	for _, l := range f.legs {
		for l.Alive && !l.Aside && !l.placed && l.failure == nil {
			select {
			case ended := <-f.ended:
				f.note(ended)
			case <-late:
				return
			}
		}
	}
}

// close ends all legs. Holders delete what they haven't placed.
func (f *fanout) close() {
	for _, l := range f.legs {
		l.cancel()
	}
}
