package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/boltfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// KeyView is the keys at one moment. [replica.View] describes its methods.
type KeyView interface {
	Digest() uint64
	All(each func(replica.Key) error) error
	Mark() replica.Mark
	Newest() time.Time
	Changes(ctx context.Context, after replica.Mark, each func(replica.Key) error) error
	BlobNames(each func(replica.Key) error) error
	Close()
}

// writeKeyChanges adds the writes since an entry's position, or all keys if the view can't tell
// them. It advances the position.
func writeKeyChanges(u *upload, e *entry, keys KeyView, add func(replica.Key) error) error {
	if e.keysMark == (replica.Mark{}) && e.keys == 0 { // the group was founded meanwhile
		e.keysMark.Founding = keys.Mark().Founding
	}
	before := u.records
	err := keys.Changes(u.ctx, e.keysMark, add)
	if errors.Is(err, history.ErrHole) {
		if err = nil; keys.Digest() != e.keys || u.records != before {
			err = writeAllKeys(u, keys, add)
		}
	}
	e.keys, e.keysMark = keys.Digest(), keys.Mark()
	return err
}

func writeAllKeys(u *upload, keys KeyView, add func(replica.Key) error) error {
	if err := u.record(&pb.BackupRecord{Record: &pb.BackupRecord_ClearKeys{ClearKeys: true}}); err != nil {
		return err
	}
	return keys.All(add)
}

func (u *upload) key(k replica.Key) error {
	return u.record(&pb.BackupRecord{Record: &pb.BackupRecord_Key{Key: &pb.BackupKey{
		ProviderId: k.Provider, Bucket: k.Bucket, Name: []byte(k.Name), Revision: k.Revision, Expires: k.Expires, Value: k.Value,
		Written: k.Written,
	}}})
}

func keyOf(k *pb.BackupKey) replica.Key {
	return replica.Key{
		Provider: k.GetProviderId(), Bucket: k.GetBucket(), Name: string(k.GetName()),
		Revision: k.GetRevision(), Expires: k.GetExpires(), Value: k.GetValue(),
	}
}

// Keys are handled in batches of at most this size, which also fit into a request of a restore.
const (
	batchKeys  = 1000
	batchBytes = 1 << 20
)

// restoreMarks is the provider under which an unfinished restore keeps its marks. They don't belong
// into a snapshot.
const restoreMarks = "wasmatrix:restore"

// keyFile sorts the keys of a backup in a temporary file. It opens the file for each batch, so that
// the pages that were read don't stay in the process's memory.
type keyFile struct {
	path  string
	batch []*pb.BackupKey
	bytes int
}

func (f *keyFile) clear() error {
	f.batch, f.bytes = nil, 0
	return errors.Join(os.RemoveAll(f.path), os.RemoveAll(f.path+asideEnding))
}

const asideEnding = ".aside"

// setAside is like clear, but keeps the keys for takeBack.
func (f *keyFile) setAside() error { return cmp.Or(f.flush(), os.Rename(f.path, f.path+asideEnding)) }

// takeBack puts the version of a key that was held back, if there is one.
func (f *keyFile) takeBack(k *pb.BackupKey) error {
	earlier, aside := &pb.BackupKey{}, keyFile{path: f.path + asideEnding}
	err := aside.with(func(b *bbolt.Bucket) error { return proto.Unmarshal(b.Get(sortKey(k)), earlier) })
	if err != nil || earlier.GetRevision() == 0 {
		return err
	}
	return f.put(earlier)
}

func (f *keyFile) put(k *pb.BackupKey) error {
	if f.batch, f.bytes = append(f.batch, k), f.bytes+len(k.GetValue()); len(f.batch) < batchKeys && f.bytes < batchBytes {
		return nil
	}
	return f.flush()
}

func (f *keyFile) flush() error {
	batch := f.batch
	f.batch, f.bytes = nil, 0
	return f.with(func(b *bbolt.Bucket) error {
		for _, k := range batch {
			raw, err := proto.Marshal(k)
			if err == nil && k.GetRevision() == 0 {
				err = b.Delete(sortKey(k))
			} else if err == nil {
				err = b.Put(sortKey(k), raw)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// sortKey keeps the keys of a bucket together, in byte order.
func sortKey(k *pb.BackupKey) (b []byte) {
	for _, name := range []string{k.GetProviderId(), k.GetBucket()} {
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	}
	return append(b, k.GetName()...)
}

func (f *keyFile) with(do func(*bbolt.Bucket) error) error {
	var file *os.File
	err := boltfile.Catch(func() error {
		db, err := bbolt.Open(f.path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, OpenFile: boltfile.Share(&file)})
		if err != nil {
			return fmt.Errorf("sort the keys: %w", err)
		}
		return errors.Join(db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte("keys"))
			if err != nil {
				return err
			}
			return do(b)
		}), db.Close())
	})
	if errors.Is(err, boltfile.ErrPanicked) {
		return errors.Join(fmt.Errorf("sort the keys in %s: %w", f.path, err), boltfile.Abandon(file))
	}
	return err
}

// all calls each for all keys, in order.
func (f *keyFile) all(each func(*pb.BackupKey) error) error {
	err := f.flush()
	for from := []byte{}; from != nil && err == nil; {
		err = f.with(func(b *bbolt.Bucket) error {
			c, bytes := b.Cursor(), 0
			name, raw := c.Seek(from)
			for ; name != nil && bytes < 8*batchBytes; name, raw = c.Next() {
				k := &pb.BackupKey{}
				if err := proto.Unmarshal(raw, k); err != nil {
					return err
				}
				if err := each(k); err != nil {
					return err
				}
				bytes += len(raw)
			}
			from = slices.Clone(name)
			return nil
		})
	}
	return err
}

// ranges calls write for the keys that had not expired at a time, as a snapshot file has them.
func (f *keyFile) ranges(at time.Time, write func(*pb.KeyRange) error) error {
	var (
		r     *pb.KeyRange
		bytes int
	)
	end := func(last bool) error {
		if r == nil {
			return nil
		}
		r.Last = last
		return write(r)
	}
	err := f.all(func(k *pb.BackupKey) (err error) {
		stored := &pb.StoredKey{Key: string(k.GetName()), Value: k.GetValue()}
		if k.GetExpires() != 0 {
			stored.ExpiresAt = timestamppb.New(time.Unix(0, k.GetExpires()))
		}
		switch {
		case strings.HasPrefix(k.GetProviderId(), capability.BlobNames): // a file has blobs with their contents
			return nil
		case k.GetProviderId() == restoreMarks, k.GetProviderId() == capability.BlobCatalog,
			k.GetExpires() != 0 && k.GetExpires() <= at.UnixNano():
			return nil
		case k.GetProviderId() != r.GetBucket().GetProviderId() || k.GetBucket() != r.GetBucket().GetName():
			err = end(true)
			r, bytes = &pb.KeyRange{Bucket: &pb.Bucket{ProviderId: k.GetProviderId(), Name: k.GetBucket()}}, 0
		case len(r.GetKeys()) == batchKeys || bytes >= batchBytes:
			err = end(false)
			r, bytes = &pb.KeyRange{Bucket: r.GetBucket(), After: r.GetKeys()[len(r.GetKeys())-1].GetKey()}, 0
		}
		r.Keys, bytes = append(r.Keys, stored), bytes+len(k.GetName())+len(k.GetValue())
		return err
	})
	if err != nil {
		return err
	}
	return end(true)
}
