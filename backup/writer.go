package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// writer writes one backup during one leadership. One goroutine calls its methods.
type writer struct {
	cfg    Sources
	to     target
	term   uint64
	token  string // random
	claims claims
	now    func() time.Time
	// recordReach stores the result of a check in the cluster's metadata, and returns the record.
	recordReach func(context.Context, reach) (*pb.BackupReach, error)

	// What the storage has. shelf is nil when it must be surveyed again.
	shelf *shelf
	head  *entry // nil if the next entry must be a base
	next  uint64 // the number of the next entry
	checkpoints

	metadata metadata
	written  [sha256.Size]byte // the sum of the metadata in head
	lacking  lacking
	blobs    *copier
	// settled is false while the stored head has writes that a restore would leave out.
	settled bool
	// good is the newest time to which everything can be restored, as far as this writer knows.
	good time.Time

	chores
}

// metadata is the cluster's metadata, as it was last read.
type metadata struct {
	changed  <-chan struct{}
	snapshot *pb.Snapshot
	sum      [sha256.Size]byte
	modules  []string
}

// round is one attempt to bring the backup up to date.
type round struct {
	began   time.Time
	keys    KeyView // nil if there are none, or if they are left out
	errKeys error   // why they are
	leftOut []error
}

func (r *round) leaveOut(what string, why error) {
	r.leftOut = append(r.leftOut, fmt.Errorf("%s left out: %w", what, why))
}

// catchUp writes what the backup lacks. Without an error, the backup has all that was committed
// before the call. With one, it may still have got a part of that.
func (w *writer) catchUp(ctx context.Context) error {
	r := &round{began: w.now()}
	if err := w.cfg.Leads(ctx); err != nil {
		return err
	}
	w.collect(ctx)
	if err := w.write(ctx, r); err != nil {
		return err
	}
	if w.head == w.last && !w.settled { // its parts are from different moments
		r = &round{began: w.now()}
		if err := w.write(ctx, r); err != nil {
			return err
		}
	}
	w.tidy(ctx)
	since, err := w.blobs.lacking()
	if at := min(r.began.UnixNano(), since); len(r.leftOut) == 0 && at > 0 {
		w.good = time.Unix(0, at)
	}
	if err != nil {
		r.leaveOut("blobs", err)
	}
	return errors.Join(r.leftOut...)
}

func (w *writer) write(ctx context.Context, r *round) (err error) {
	if w.shelf == nil {
		if err := w.survey(ctx); err != nil {
			return err
		}
	}
	if err := w.readMetadata(); err != nil {
		return err
	}
	if err := w.saveModules(ctx, r); err != nil {
		w.shelf = nil
		return err
	}
	if r.keys, r.errKeys = w.cfg.Keys(ctx); r.errKeys != nil {
		r.leaveOut("keys", r.errKeys)
	}
	defer func() {
		if r.keys != nil {
			r.keys.Close()
		}
	}()
	if r.keys != nil {
		w.blobs.check(ctx, r.keys)
	}
	if w.head != nil {
		if err := w.increment(ctx, r); !errors.Is(err, history.ErrHole) {
			return err
		}
		w.head = nil
	}
	if r.errKeys != nil { // a base without them would replace one that has them
		return fmt.Errorf("read the keys: %w", r.errKeys)
	}
	return w.begin(ctx, r)
}

// survey finds out what the storage has, and removes what earlier attempts have left unfinished.
func (w *writer) survey(ctx context.Context) error {
	w.interrupt()
	c, err := w.openCatalog(ctx)
	if err != nil {
		return err
	}
	found, err := c.find(ctx, newest)
	if _, lost := errors.AsType[incomplete](err); err != nil && !lost {
		return err
	}
	ours, err := w.takeOver(ctx, c)
	if err != nil {
		return err
	}
	modules, err := listModules(ctx, w.to)
	if err != nil {
		return err
	}
	var leftovers []string
	for _, s := range slices.Concat(c.abandoned(), modules.unfinished) {
		leftovers = append(leftovers, s.names()...)
	}
	if err := w.delete(ctx, leftovers); err != nil { // they only take up room
		w.cfg.Log.WarnContext(ctx, "can't delete the unfinished objects of the backup", "err", err)
	}
	w.shelf, w.head, w.next, w.written = modules, nil, 1, [sha256.Size]byte{}
	if last := c.last(); last != nil {
		w.next = last.number + 1
	}
	if found == nil {
		w.oldest = 0
	} else if head := found.head(); head.number+1 == w.next && head.lacks == 0 && slices.Contains(ours.GetBegan(), head.began) {
		w.head, w.checkpoints, w.lacking, w.settled = head, checkpointsOf(found), lacking{}, head.settled()
		return nil
	}
	w.next = max(w.next, ours.GetNumber()) // the numbers of lost entries stay free, which shows their loss
	return nil
}

func (w *writer) openCatalog(ctx context.Context) (*catalog, error) {
	switch _, err := readAbout(ctx, w.to.Store); {
	case errors.Is(err, store.ErrMissing):
		return nil, fmt.Errorf("the backup is gone from %s, or that is not the same directory on all voters; "+
			"mount it there, or run `wasmatrix backup start` again", w.to.URL())
	case isDamage(err):
		return nil, fmt.Errorf("%w; run `wasmatrix backup start` again", err)
	case err != nil:
		return nil, err
	}
	c, err := openCatalog(ctx, w.to)
	if err != nil {
		return nil, err
	}
	return c, c.listSums(ctx)
}

func (w *writer) readMetadata() error {
	if w.metadata.snapshot != nil {
		select {
		case <-w.metadata.changed:
		default:
			return nil
		}
	}
	changed := w.cfg.Changed()
	s := w.cfg.Snapshot()
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(&pb.Snapshot{Metadata: s.GetMetadata(), Apps: s.GetApps()})
	if err != nil {
		return fmt.Errorf("encode the metadata: %w", err)
	}
	w.metadata = metadata{changed, s, sha256.Sum256(raw), snapshotfile.Modules(s)}
	return nil
}

func writeMetadata(u *upload, s *pb.Snapshot) error {
	return u.record(&pb.BackupRecord{Record: &pb.BackupRecord_Metadata{Metadata: s}})
}

// increment writes what has changed since the head, if anything has. It returns [history.ErrHole]
// if this node can't tell what has.
func (w *writer) increment(ctx context.Context, r *round) error {
	e := &entry{number: w.next, began: r.began.UnixNano(), parent: w.head.began, term: w.term, position: w.head.position}
	u := w.to.upload(ctx, logDir, e.streamID())
	lacks, err := w.writeChanges(u, e, r)
	if err == nil && w.written != w.metadata.sum {
		err = writeMetadata(u, w.metadata.snapshot)
	}
	if err == nil && r.keys != nil {
		err = writeKeyChanges(u, e, r.keys, func(k replica.Key) error { return cmp.Or(w.blobs.need(k, e.keysCaughtUp), u.key(k)) })
	}
	if r.errKeys == nil {
		e.keysCaughtUp = e.began
	}
	if e.newest = w.head.newest; !u.empty() {
		e.newest = max(min(e.newest, e.began), w.newestWrite(r.keys))
	}
	w.blobs.copy(ctx)
	due := func() bool {
		return len(r.leftOut) == 0 && w.checkpointDue(w.head.number != w.last.number) && w.blobs.done()
	}
	if err == nil && u.empty() && !due() && (w.settled || !e.settled()) { // an empty entry says that nothing has followed
		if w.head.position, w.lacking = e.position, lacks; w.head.number == w.last.number {
			w.last.position = e.position // the history may forget the earlier one
		}
		return nil
	}
	if err := w.finish(u, e, lacks, err); err != nil {
		return err
	}
	if w.logBytes += u.size; due() {
		w.checkpoint(ctx, *e, r.keys)
		r.keys = nil
	}
	return nil
}

// begin writes a base that begins a new chain.
func (w *writer) begin(ctx context.Context, r *round) error {
	w.interrupt()
	e := &entry{number: w.next, began: r.began.UnixNano(), term: w.term}
	if e.keysCaughtUp = e.began; r.keys != nil {
		e.keys, e.keysMark = r.keys.Digest(), r.keys.Mark()
		if err := r.keys.BlobNames(func(k replica.Key) error { return w.blobs.need(k, 0) }); err != nil {
			return err
		}
	}
	w.blobs.copy(ctx)
	u := w.to.upload(ctx, baseDir, e.streamID())
	lacks, err := w.writeBase(u, e, w.metadata.snapshot, r.keys)
	e.newest = w.newestWrite(r.keys)
	if err := w.finish(u, e, lacks, err); err != nil {
		return err
	}
	r.leftOut = append(r.leftOut, leftOut(lacks.databases)...)
	w.checkpoints, w.tidied = checkpoints{base: e, last: e, baseBytes: u.size}, time.Time{}
	return nil
}

func (w *writer) writeBase(u *upload, e *entry, s *pb.Snapshot, keys KeyView) (lacking, error) {
	if err := writeMetadata(u, s); err != nil {
		return lacking{}, err
	}
	if keys != nil {
		if err := writeAllKeys(u, keys, u.key); err != nil {
			return lacking{}, err
		}
	}
	return w.writeImages(u, e)
}

// newestWrite returns the time of the last write that has been read so far, or a later one.
func (w *writer) newestWrite(keys KeyView) (at int64) {
	if keys != nil {
		at = keys.Newest().UnixNano()
	}
	if all := w.cfg.Databases(); all != nil {
		at = max(at, all.Newest().UnixNano())
	}
	return min(at, w.now().UnixNano())
}

// finish completes an entry and makes it the head, unless writing it has failed.
func (w *writer) finish(u *upload, e *entry, lacks lacking, failed error) error {
	if e.ended, e.lacks = w.now().UnixNano(), uint64(len(lacks.databases)); failed == nil {
		failed = w.claim(u.ctx, e)
	}
	if failed == nil {
		failed = w.complete(u, e.streamTrailer())
	}
	if failed != nil {
		if u.parts > 0 || u.err != nil { // some may have arrived, even the last one
			w.shelf = nil
		}
		return failed
	}
	w.head, w.next, w.written, w.lacking, w.settled = e, e.number+1, w.metadata.sum, lacks, e.settled()
	return nil
}
