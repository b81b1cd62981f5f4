package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// maxRecord is the size of the largest metadata that voters accept.
const maxRecord = 256 << 20

// Query says what to read from which backup.
type Query struct {
	Storage *pb.BackupStorage
	Keys    []age.Identity
	// At is the time to go back to; zero for the newest state. The metadata is as it was at the last
	// increment before it.
	At time.Time
	// BucketAt hides all later writes and deletions in a bucket with versions; zero for none.
	BucketAt time.Time
	// Complete goes further back if the backup lacks keys or blobs of that time.
	Complete bool
	// If Blobs is set, Read returns only the buckets of blobs that it reports.
	Blobs func(providerID, bucket string) bool
	// Once writes each content only once. Only a bootstrap can restore such a file.
	Once bool
	// NoContents checks the contents of blobs, but leaves them in the backup, for [Contents]. Read
	// always leaves them there if [ContentsInS3], and with Once it doesn't check them.
	NoContents bool
	// If Database is set, Read returns that database, and no keys, blobs, apps or modules.
	Database *pb.Database
	// Dir is an empty directory for temporary files. The caller removes it.
	Dir string
}

// source finds the backup that the keys open.
func (q Query) source(ctx context.Context) (source, error) {
	top, err := store.Open(q.Storage)
	if err == nil && !q.BucketAt.IsZero() {
		top, err = store.At(top, q.BucketAt)
	}
	if err != nil {
		return source{}, err
	}
	a, err := choose(ctx, top, q.Keys)
	if err != nil {
		return source{}, err
	}
	return source{a.in, a.ID, q.Keys, a.opensWith(q.Keys)}, nil
}

// Result describes what was read.
type Result struct {
	// URL is that of the backup's own directory.
	URL string
	// At is the time of the state. It is before the time that was asked for if the backup has
	// nothing newer, or was thinned there.
	At time.Time
	// Written is when the last entry that was read began.
	Written time.Time
	// Lacks says why the state may be none that the cluster had; "" if it is one. Complete is then the
	// last time before without such a reason, or zero.
	Lacks    string
	Complete time.Time
	// Damage lists the objects that were damaged, and that other entries have made up for.
	Damage []error
}

// Read writes a backup as a snapshot file. If a base is damaged, it begins with an earlier one. A
// damaged module, database or blob becomes an omission in the file.
func Read(ctx context.Context, q Query, to io.Writer) (Result, error) {
	from, err := q.source(ctx)
	if err != nil {
		return Result{}, err
	}
	r := &reader{query: q, from: from, until: newest}
	r.contents.dir = q.Dir
	defer r.contents.clear()
	if r.keys.path = filepath.Join(q.Dir, "keys"); !q.At.IsZero() {
		r.until = q.At.UnixNano()
	}
	for err = r.rebuild(ctx); err == nil && q.Complete && r.Lacks != ""; err = r.rebuild(ctx) {
		if r.until = r.Complete.UnixNano(); r.Complete.IsZero() {
			err = errors.New("it has no complete moment: " + r.Lacks)
			break
		}
	}
	if err == nil {
		err = r.write(ctx, to)
	}
	if err = errors.Join(err, r.close()); err != nil {
		return Result{}, fmt.Errorf("read the backup %s: %w", from.URL(), err)
	}
	r.URL = from.URL()
	return r.Result, nil
}

// reader is one call of Read.
type reader struct {
	Result

	query Query
	from  source
	until int64
	// contents is listed when the first blob is replayed.
	contents index
	listed   bool

	gaps    []gap
	cleared int64 // when the last entry with all keys began
	// unstored has the names of the blobs whose contents the backup lacks, by their sortKey. keys has
	// their earlier versions.
	unstored  map[string]unstored
	snapshot  *pb.Snapshot
	keys      keyFile
	databases *history.Replay
}

// rebuild replays chains until one is undamaged.
func (r *reader) rebuild(ctx context.Context) error {
	c, err := openCatalog(ctx, r.from)
	if err != nil {
		return err
	}
	r.Damage = nil
	for _, b := range c.bases {
		if !b.sound {
			r.Damage = append(r.Damage, fmt.Errorf("a part of %s is missing", b.path()))
		}
	}
	for trim := r.query.Database == nil; ; {
		found, until, err := c.findMoment(ctx, r.until, trim)
		if err != nil {
			return err
		}
		if err := r.reset(); err != nil {
			return err
		}
		switch failed, err := r.replay(ctx, found, until); {
		case isDamage(err):
			c.spoil(failed, err)
			r.Damage = append(r.Damage, err)
		case err == nil && until != r.until && r.databases.StoppedTooEarly():
			trim = false
		default:
			r.At, r.Written = time.Unix(0, min(until, found.head().caughtUp)), time.Unix(0, found.head().began)
			r.judge(found, until, c.bases[0].ended)
			return err
		}
	}
}

// reset forgets what was replayed.
func (r *reader) reset() error {
	var wanted func(history.Key) bool
	if d := r.query.Database; d != nil {
		wanted = func(k history.Key) bool { return k.Provider == d.GetProviderId() && k.Name == d.GetName() }
	}
	err := r.close()
	r.gaps, r.unstored = nil, map[string]unstored{}
	r.snapshot, r.databases = nil, history.NewReplay(r.query.Dir, wanted)
	return errors.Join(err, r.keys.clear())
}

func (r *reader) close() error {
	if r.databases == nil {
		return nil
	}
	return r.databases.Close()
}

// replay applies a chain, and compares the keys with those that the cluster had. If an entry fails,
// it returns that one.
func (r *reader) replay(ctx context.Context, entries chain, until int64) (failed *entry, _ error) {
	all := make([]*stream, len(entries))
	for n, e := range entries {
		all[n] = e.stream
	}
	d := r.from.download(ctx, all...)
	defer d.stop()
	records, previous, compared := bufio.NewReader(d), &entry{}, r.query.Database != nil
	for _, e := range entries {
		if max(e.began, e.newest) > until && !compared { // only some of its keys count
			if err := r.compareKeys(previous); err != nil {
				return nil, err
			}
			compared = true
		}
		d.next(e.stream)
		if err := r.apply(ctx, records, e, previous, until); err != nil {
			return e, err
		}
		previous = e
	}
	if compared {
		return nil, nil
	}
	return nil, r.compareKeys(previous)
}

// compareKeys returns an error unless the replayed keys have the digest of an entry.
func (r *reader) compareKeys(e *entry) error {
	var got uint64
	for _, u := range r.unstored {
		got += keyOf(u.key).Digest()
	}
	err := r.keys.all(func(k *pb.BackupKey) error {
		if _, replaced := r.unstored[string(sortKey(k))]; !replaced {
			got += keyOf(k).Digest()
		}
		return nil
	})
	if err == nil && got != e.keys {
		err = fmt.Errorf("its keys have the digest %016x, but the cluster's had %016x; choose an earlier time", got, e.keys)
	}
	return err
}

// apply applies an entry. Of a late one, which began after the time, only writes with a time count.
func (r *reader) apply(ctx context.Context, from *bufio.Reader, e, previous *entry, until int64) error {
	late, timed := e.began > until, true
	if e.ended <= until { // also if a wrong clock has given its commits a later time
		until = newest
	}
	for {
		record := &pb.BackupRecord{}
		err := protodelim.UnmarshalOptions{MaxSize: maxRecord}.UnmarshalFrom(from, record)
		switch {
		case err == io.EOF: //nolint:errorlint // a wrapped one is a broken connection or a cut object
			return nil
		case err != nil:
		case record.GetRecord() == nil:
			err = errors.New("it has data that needs a later version of wasmatrix")
		case record.GetDatabases() != nil:
			err = r.databases.Apply(record.GetDatabases(), time.Unix(0, until))
		case record.GetMetadata() != nil && !late:
			r.snapshot = record.GetMetadata()
		case record.GetMetadata() != nil, r.query.Database != nil, record.GetKey().GetWritten() > until:
		case record.GetKey().GetWritten() != 0:
			err = r.putKey(ctx, record.GetKey(), record.GetKey().GetWritten())
		default:
			unchanged := e.untimed && late && r.databases.Newest().UnixNano() <= previous.began // its rows come first
			if timed && e.dir == logDir && !unchanged {
				timed, r.gaps = false, append(r.gaps, gap{previous.keysCaughtUp, max(e.began, e.newest), lacksKeys})
			}
			if !late {
				err = r.putUntimed(ctx, record, e.began)
			}
		}
		if err != nil {
			return err
		}
	}
}

func (r *reader) write(ctx context.Context, to io.Writer) error {
	if r.snapshot == nil {
		return errors.New("its base has no metadata")
	}
	if r.snapshot.TakenAt = timestamppb.New(r.At); r.query.Database != nil {
		r.snapshot.Apps = nil
	}
	w, err := snapshotfile.NewWriter(to, r.snapshot)
	if err != nil {
		return err
	}
	if err := r.keys.ranges(r.At, w.Keys); err != nil {
		return err
	}
	modules, err := listModules(ctx, r.from)
	if err != nil {
		return err
	}
	for _, hash := range snapshotfile.Modules(r.snapshot) {
		if err := r.writeModule(ctx, w, hash, modules.stored[hash]); err != nil {
			return err
		}
	}
	if err := writeDatabases(w, r.databases); err != nil {
		return err
	}
	if err := r.writeBlobs(ctx, w); err != nil {
		return err
	}
	return w.End()
}

func (r *reader) writeModule(ctx context.Context, w *snapshotfile.Writer, hash string, s *stream) error {
	switch {
	case s == nil && runs(r.snapshot, hash):
		return w.Omit("module "+hash, "the backup lacks it")
	case s == nil: // only a rollback needs it, and the cluster may have lacked it, too
		return nil
	}
	spool, err := os.Create(filepath.Join(r.query.Dir, "module"))
	if err != nil {
		return err
	}
	defer spool.Close()
	d := r.from.download(ctx, s)
	defer d.stop()
	d.next(s)
	size, err := copyChecked(spool, d, hash)
	if isDamage(err) {
		return w.Omit("module "+hash, err.Error())
	}
	if err == nil {
		err = w.Module(hash, uint64(size))
	}
	if err == nil {
		_, err = io.CopyBuffer(w, io.NewSectionReader(spool, 0, size), make([]byte, pieceBytes))
	}
	return err
}
