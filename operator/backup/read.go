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

	"github.com/wasmatrix/wasmatrix/capability/sql/history"
	"github.com/wasmatrix/wasmatrix/operator/backup/store"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxRecord is the size of the largest metadata that voters accept.
const maxRecord = 256 << 20

// Query says what to read from which backup.
type Query struct {
	Storage *pb.BackupStorage
	Keys    []age.Identity
	// At is the time to go back to; zero for the newest state. Keys and metadata are as they were
	// at the last increment before it.
	At time.Time
	// If Database is set, Read returns that database, and no keys, blobs, apps or modules.
	Database *pb.Database
	// Dir is an empty directory for temporary files. The caller removes it.
	Dir string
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
	// Damage lists the objects that were damaged, and that other entries have made up for.
	Damage []error
}

// Read writes a backup as a snapshot file. If a base is damaged, it begins with an earlier one. A
// damaged module, database or blob becomes an omission in the file.
func Read(ctx context.Context, q Query, to io.Writer) (Result, error) {
	top, err := store.Open(q.Storage)
	if err != nil {
		return Result{}, err
	}
	a, err := choose(ctx, top, q.Keys)
	if err != nil {
		return Result{}, err
	}
	r := &reader{Query: q, from: source{a.in, a.ID, q.Keys, a.opensWith(q.Keys)}, until: newest}
	if r.keys.path = filepath.Join(q.Dir, "keys"); !q.At.IsZero() {
		r.until = q.At.UnixNano()
	}
	if err = r.rebuild(ctx); err == nil {
		err = r.write(ctx, to)
	}
	if err = errors.Join(err, r.close()); err != nil {
		return Result{}, fmt.Errorf("read the backup %s: %w", a.in.URL(), err)
	}
	return Result{a.in.URL(), r.reached, r.written, r.damage}, nil
}

// reader is one call of Read.
type reader struct {
	Query

	from   source
	until  int64
	damage []error

	reached   time.Time
	written   time.Time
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
	for _, b := range c.bases {
		if !b.sound {
			r.damage = append(r.damage, fmt.Errorf("a part of %s is missing", b.path()))
		}
	}
	for {
		found, err := c.find(ctx, r.until)
		if err != nil {
			return err
		}
		if err := r.reset(); err != nil {
			return err
		}
		failed, err := r.replay(ctx, found)
		if !isDamage(err) {
			r.reached, r.written = time.Unix(0, min(r.until, found.head().caughtUp)), time.Unix(0, found.head().began)
			return err
		}
		c.spoil(failed, err)
		r.damage = append(r.damage, err)
	}
}

// reset forgets what was replayed.
func (r *reader) reset() error {
	var wanted func(history.Key) bool
	if d := r.Database; d != nil {
		wanted = func(k history.Key) bool { return k.Provider == d.GetProviderId() && k.Name == d.GetName() }
	}
	err := r.close()
	r.snapshot, r.databases = nil, history.NewReplay(r.Dir, wanted)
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
func (r *reader) replay(ctx context.Context, entries chain) (failed *entry, _ error) {
	all := make([]*stream, len(entries))
	for n, e := range entries {
		all[n] = e.stream
	}
	d := r.from.download(ctx, all...)
	defer d.stop()
	var want uint64
	records := bufio.NewReader(d)
	for _, e := range entries {
		d.next(e.stream)
		if err := r.apply(records, e); err != nil {
			return e, err
		}
		if e.began <= r.until {
			want = e.keys
		}
	}
	got, err := r.keys.digest()
	if err == nil && got != want && r.Database == nil {
		err = fmt.Errorf("its keys have the digest %016x, but the cluster's had %016x; choose an earlier time", got, want)
	}
	return nil, err
}

// apply applies an entry. Of a late one, which began after the time, only commits of databases
// count.
func (r *reader) apply(from *bufio.Reader, e *entry) error {
	late, until := e.began > r.until, r.until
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
		case late:
		case record.GetMetadata() != nil:
			r.snapshot = record.GetMetadata()
		case r.Database != nil:
		case record.GetClearKeys():
			err = r.keys.clear()
		case record.GetKey() != nil:
			err = r.keys.put(record.GetKey())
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
	if r.snapshot.TakenAt = timestamppb.New(r.reached); r.Database != nil {
		r.snapshot.Apps = nil
	}
	w, err := snapshotfile.NewWriter(to, r.snapshot)
	if err != nil {
		return err
	}
	if err := r.keys.ranges(r.reached, w.Keys); err != nil {
		return err
	}
	if err := writeDatabases(w, r.databases); err != nil {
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
	spool, err := os.Create(filepath.Join(r.Dir, "module"))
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
