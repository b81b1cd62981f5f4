package replica

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// The states of a catalog.
const (
	stateDisks     = pb.BlobContentsState_BLOB_CONTENTS_STATE_DISKS
	stateS3        = pb.BlobContentsState_BLOB_CONTENTS_STATE_S3
	stateReturning = pb.BlobContentsState_BLOB_CONTENTS_STATE_RETURNING
	stateEmptying  = pb.BlobContentsState_BLOB_CONTENTS_STATE_EMPTYING
)

// The buckets of the catalog. They are not valid names of apps, so no command on an app reaches
// them.
const (
	stateBucket   = ":state"
	entriesBucket = ":entries"
)

// folderIn stands between a former folder and its location. folderUnused follows when no entry
// refers to the folder.
const folderIn, folderUnused = " in ", " (unused)"

// catalog records where contents are stored. If its key is missing, they are on the disks.
type catalog struct {
	*pb.BlobCatalog

	revision uint64
}

// entry maps a content to its S3 object. It is empty if its key doesn't exist.
type entry struct {
	*pb.BlobCatalogEntry

	hash     content.Hash
	revision uint64
}

// finder reads a key from a view, from this node's copy, or as the leader.
type finder func(keys.Key) (keys.Key, error)

func (find finder) read(bucket, name string, into proto.Message) (revision uint64, _ error) {
	k, err := find(keys.Key{Provider: capability.BlobCatalog, Bucket: bucket, Name: name})
	if err != nil || k.Revision == 0 {
		return 0, err
	}
	return k.Revision, proto.Unmarshal(k.Value, into)
}

func readCatalog(find finder) (c catalog, err error) {
	c.BlobCatalog = &pb.BlobCatalog{State: stateDisks}
	c.revision, err = find.read(stateBucket, "catalog", c.BlobCatalog)
	return c, err
}

func readEntry(find finder, hash content.Hash) (en entry, err error) {
	en.BlobCatalogEntry, en.hash = &pb.BlobCatalogEntry{}, hash
	en.revision, err = find.read(entriesBucket, hash.String(), en.BlobCatalogEntry)
	return en, err
}

// lookUp reads the catalog, and the entry of a content.
func lookUp(find finder, hash content.Hash) (c catalog, en entry, err error) {
	if c, err = readCatalog(find); err == nil && c.GetState() != stateDisks {
		en, err = readEntry(find, hash)
	}
	return c, en, err
}

func eachEntry(ctx context.Context, view *keys.View, each func(entry) error) error {
	entries := history.Key{Provider: capability.BlobCatalog, Name: entriesBucket}
	return view.Select(func(in history.Key) bool { return in == entries }, func(k keys.Key) error {
		en := entry{BlobCatalogEntry: &pb.BlobCatalogEntry{}, revision: k.Revision}
		en.hash, _ = content.ParseHash(k.Name)
		if err := cmp.Or(proto.Unmarshal(k.Value, en.BlobCatalogEntry), ctx.Err()); err != nil {
			return err
		}
		return each(en)
	})
}

// owns reports whether an object is in the cluster's own folder.
func (c catalog) owns(object string) bool { return strings.HasPrefix(object, c.GetFolder()+"/") }

// locationOf returns where an object is, or "" if its folder is unknown.
func (c catalog) locationOf(object string) string {
	if c.owns(object) {
		return c.GetLocation()
	}
	for _, former := range c.GetFormerFolders() {
		if folder, location, _ := strings.Cut(former, folderIn); strings.HasPrefix(object, folder+"/") &&
			!strings.HasSuffix(former, folderUnused) {
			return location
		}
	}
	return ""
}

// readable reports whether a content has an object that seems good.
func (c catalog) readable(en entry) bool {
	return c.locationOf(en.GetObject()) != "" && !en.GetDoubted()
}

// holds reports whether the disks needn't fetch a content.
func (c catalog) holds(en entry) bool {
	return c.GetState() == stateS3 && c.readable(en) && !en.GetUnused()
}

// secures reports whether the disks may evict a content. Another cluster may delete objects in a
// former folder.
func (c catalog) secures(en entry) bool { return c.holds(en) && c.owns(en.GetObject()) }

// place returns the folder of one of a content's objects, and its key in the folder.
func (en entry) place(object string) (folder, key string) {
	folder, nonce, _ := strings.Cut(object, "/")
	return folder, en.hash.String() + "-" + nonce
}

func (en entry) discard(objects ...string) {
	for _, object := range objects {
		if object != "" {
			en.Trash = append(en.Trash, object)
		}
	}
}

func (e *Engine) catalogKeys() *keys.Store {
	return e.cfg.Keys.Store(capability.BlobCatalog, Unlimited)
}

// leading returns a finder that sees all acknowledged writes. It works only on the leader.
func (e *Engine) leading(ctx context.Context) finder {
	return func(k keys.Key) (keys.Key, error) {
		found, err := e.catalogKeys().Get(ctx, k.Bucket, k.Name)
		if k.Value, k.Revision = found.Value, found.Revision; blob.Is(err, capability.NotFound) {
			err = nil
		}
		return k, err
	}
}

// writeKey writes or deletes a key of the catalog. It returns Conflict if the key has changed.
func (e *Engine) writeKey(ctx context.Context, bucket, name string, revision uint64, m proto.Message, gone bool) error {
	value, err := proto.Marshal(m)
	if gone {
		_, err = e.catalogKeys().Delete(ctx, bucket, name, &revision)
	} else if err == nil {
		_, err = e.catalogKeys().Set(ctx, bucket, name, value, capability.SetOptions{IfRevision: &revision})
	}
	return err
}

func (e *Engine) writeCatalog(ctx context.Context, c catalog) error {
	return e.writeKey(ctx, stateBucket, "catalog", c.revision, c.BlobCatalog, c.GetState() == stateDisks)
}

func (e *Engine) writeEntry(ctx context.Context, en entry) error {
	gone := en.GetObject() == "" && en.GetNext() == "" && len(en.GetTrash()) == 0
	return e.writeKey(ctx, entriesBucket, en.hash.String(), en.revision, en.BlobCatalogEntry, gone)
}

// editEntry changes the current entry of a content, and returns the result.
func (e *Engine) editEntry(ctx context.Context, hash content.Hash, edit func(entry)) (entry, error) {
	for {
		en, err := readEntry(e.leading(ctx), hash)
		if err != nil {
			return en, err
		}
		before := proto.CloneOf(en.BlobCatalogEntry)
		if edit(en); proto.Equal(before, en.BlobCatalogEntry) {
			return en, nil
		}
		if err := e.writeEntry(ctx, en); !blob.Is(err, capability.Conflict) {
			return en, err
		}
	}
}

// doubt records that an object is missing or damaged. The holders then fetch its content from
// wherever it still is, and the leader copies it to a new object.
func (e *Engine) doubt(ctx context.Context, hash content.Hash, object string) error {
	_, err := e.editEntry(ctx, hash, func(en entry) { en.Doubted = en.GetDoubted() || en.GetObject() == object })
	return err
}
