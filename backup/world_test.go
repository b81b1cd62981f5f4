package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// world is a cluster with a clock that tests set. Its only key and its databases count its commits.
// The tests in e2e have real ones.
type world struct {
	*testing.T

	server   *storetest.Server
	key      *age.X25519Identity
	settings *pb.BackupSettings
	clock    *time.Time
	w        *writer

	reach       *pb.BackupReach
	lossesFound int

	commits   uint64
	module    string
	ballast   int    // random bytes that follow the count in the key
	behind    error  // why the node has no current copy of the databases
	rotten    string // the database that can't be read
	forgotten uint64 // the history begins after this commit
	erased    time.Time
	committed time.Time // the last commit of a database, if a test needs its time
	archive   int       // random bytes in a further database, which never changes
	reads     int       // how often that was tried
}

var start = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func newWorld(t *testing.T) *world {
	t.Helper()
	t.Parallel()
	c := &world{T: t, server: storetest.Start(t), clock: new(start), module: "one"}
	c.begin("backup-a", nil)
	return c
}

// begin starts a backup, with a new key if key is nil.
func (c *world) begin(id string, key *age.X25519Identity) {
	top, err := store.Open(c.server.Storage)
	if c.must(err); key == nil {
		key, err = age.GenerateX25519Identity() //nolint:staticcheck // as in `backup start`
		c.must(err)
	}
	c.key = key
	c.settings = &pb.BackupSettings{
		Id: id, Storage: c.server.Storage, Recipient: key.Recipient().String(), Claims: &pb.BackupClaims{},
	}
	c.must(writeAbout(c.Context(), top, c.settings, "shop"))
	c.w = c.leader(1)
}

// clone returns the cluster that starts from a copy of the disks.
func (c *world) clone() *world {
	other := *c
	other.settings = proto.CloneOf(c.settings)
	other.w = other.leader(c.w.term + 1)
	return &other
}

func (c *world) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *world) now() time.Time { return *c.clock }

func (c *world) leader(term uint64) *writer {
	changed := make(chan struct{})
	close(changed)
	w, err := newWriter(Sources{
		Leads: func(context.Context) error { return nil }, Changed: func() <-chan struct{} { return changed },
		Snapshot: c.snapshot, Keys: func(context.Context) (KeyView, error) { return c.view(), nil }, Module: c.open,
		Databases: func() Databases { return c }, Erased: func() time.Time { return c.erased },
		Log: slog.New(slog.DiscardHandler),
	}, job{term, c.settings}, func(_ context.Context, edit func(*pb.BackupClaims)) (*pb.BackupClaims, error) {
		edit(c.settings.GetClaims())
		return proto.CloneOf(c.settings.GetClaims()), nil
	})
	c.must(err)
	w.now = c.now
	w.recordReach = func(_ context.Context, r reach) (*pb.BackupReach, error) {
		var found []*pb.BackupLoss
		c.reach, found = r.record(c.reach, c.now())
		c.lossesFound += len(found)
		return c.reach, nil
	}
	return w
}

func hashOf(module string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(module))) }

func (c *world) snapshot() *pb.Snapshot {
	current := &pb.Release{
		App: "shop", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
		Components: []*pb.Component{{Spec: &pb.InstanceSpec{ModuleHash: hashOf(c.module)}}},
	}
	return &pb.Snapshot{Metadata: &pb.Metadata{}, Apps: []*pb.SavedApp{{Name: "shop", Releases: []*pb.Release{current}}}}
}

func (c *world) open(hash string) (io.ReadCloser, error) {
	if hash == hashOf("rotten") {
		return io.NopCloser(strings.NewReader("other bytes")), nil
	}
	return io.NopCloser(strings.NewReader(c.module)), nil
}

func random(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}

// counter is a view of one key.
type counter kv.Key

func (c *world) view() counter {
	value := fmt.Appendf(nil, "%d %s", c.commits, random(c.ballast))
	return counter{Provider: "kv", Bucket: "b", Name: "n", Revision: 1 + c.commits, Value: value}
}

func (c counter) Digest() uint64                     { return kv.Key(c).Digest() }
func (c counter) All(each func(kv.Key) error) error  { return each(kv.Key(c)) }
func (c counter) BlobNames(func(kv.Key) error) error { return nil }
func (c counter) Close()                             {}

func (c counter) Mark() kv.Mark     { return kv.Mark{Founding: 1, Index: c.Digest()} }
func (c counter) Newest() time.Time { return start }
func (c *world) Newest() time.Time  { return cmp.Or(c.committed, start) }

func (c counter) Changes(_ context.Context, after kv.Mark, each func(kv.Key) error) error {
	if after == c.Mark() {
		return nil
	}
	return c.All(each)
}

// text is the content of a database.
type text struct {
	content string
	err     error
}

func (t text) Size() int64 { return max(int64(len(t.content)), pages.BlockSize) }

func (t text) ReadBlock(n uint32, _ int, to []byte) error {
	clear(to[copy(to, t.content[n*pages.BlockSize:]):])
	return t.err
}

func (c *world) Images(ctx context.Context, add func([]byte) error) (replica.Mark, replica.Lacking, error) {
	if c.archive > 0 {
		return c.export(ctx, add, "archive", "blog", "shop")
	}
	return c.export(ctx, add, "blog", "shop")
}

// Changes sends the database shop again after each commit. The other one never changes.
func (c *world) Changes(
	ctx context.Context, after replica.Mark, lacked []history.Key, add func([]byte) error,
) (replica.Mark, replica.Lacking, error) {
	if after.Index < c.forgotten {
		return replica.Mark{}, nil, history.ErrHole
	}
	var names []string
	for _, k := range lacked {
		names = append(names, k.Name)
	}
	if after.Index != c.commits {
		names = append(names, "shop")
	}
	return c.export(ctx, add, names...)
}

func (c *world) export(ctx context.Context, add func([]byte) error, names ...string) (replica.Mark, replica.Lacking, error) {
	if c.behind != nil {
		return replica.Mark{}, nil, c.behind
	}
	packer, failed := history.Packer{Add: add}, replica.Lacking{}
	for _, name := range names {
		k, content := history.Key{Provider: "sql", Name: name}, text{content: fmt.Sprint(c.commits)}
		if name == "archive" {
			content.content = string(random(c.archive))
		}
		sum, _ := pages.Sum(content)
		if name == c.rotten {
			content.err, c.reads = errors.New("it is rotten"), c.reads+1
			failed[k] = content.err
		}
		if err := packer.Image(ctx, history.State{Key: k, Content: content, Index: c.commits, Sum: sum}); !errors.Is(err, content.err) {
			return replica.Mark{}, nil, err
		}
	}
	return replica.Mark{Index: c.commits}, failed, packer.Flush()
}

// round lets time pass, and has the writer catch up and finish its chores.
func (c *world) round(after time.Duration) error {
	*c.clock = c.clock.Add(after)
	err := c.w.catchUp(c.Context())
	if c.w.blobs.work.Wait(); c.w.done != nil {
		c.w.done <- <-c.w.done
		c.w.collect(c.Context())
	}
	return err
}

// commit commits and saves once for each time.
func (c *world) commit(after ...time.Duration) {
	c.Helper()
	for _, d := range after {
		c.commits++
		c.must(c.round(d))
		c.must(c.w.failure)
	}
}

// fails commits, and checks why that isn't saved.
func (c *world) fails(want string) {
	c.Helper()
	c.commits++
	c.wantError(c.round(interval), want)
}

func (c *world) wantError(err error, want string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		c.Errorf("got %v, want an error with %q", err, want)
	}
}

// read returns the counts of the key and of the database shop at a time, and what is omitted.
func (c *world) read(at time.Time) (state string, _ Result, _ error) {
	var out bytes.Buffer
	result, err := Read(c.Context(), Query{Storage: c.server.Storage, Keys: []age.Identity{c.key}, At: at, Dir: c.TempDir()}, &out)
	if err != nil {
		return "", result, err
	}
	f, err := snapshotfile.Open(bytes.NewReader(out.Bytes()), int64(out.Len()))
	c.must(err)
	for r, err := range f.Buckets[0].Ranges() {
		c.must(err)
		state, _, _ = strings.Cut(string(r.GetKeys()[0].GetValue()), " ")
	}
	for content, err := range f.Databases[len(f.Databases)-1].Content() {
		c.must(err)
		state += " " + string(bytes.Trim(content, "\x00"))
	}
	for _, o := range f.Omissions {
		state += " without " + o.GetWhat()
	}
	return state, result, nil
}

func (c *world) has(at time.Time, want string) Result {
	c.Helper()
	got, result, err := c.read(at)
	if got != want || err != nil {
		c.Errorf("at %s, the backup has %q, %v; want %q", at, got, err, want)
	}
	return result
}

func (c *world) isCurrent() Result {
	c.Helper()
	return c.has(time.Time{}, fmt.Sprint(c.commits, c.commits))
}

func (c *world) isUnreadable(at time.Time, want string) (message string) {
	c.Helper()
	_, _, err := c.read(at)
	c.wantError(err, want)
	return fmt.Sprint(err)
}

func (c *world) streams(dir string) (all []*stream) {
	for s, err := range streams(c.Context(), c.w.to, dir, "") {
		c.must(err)
		all = append(all, s)
	}
	return all
}

func (c *world) get(name string) []byte {
	content, err := c.w.to.Get(c.Context(), name)
	c.must(err)
	return content
}

// replace replaces an object, or deletes it if content is nil.
func (c *world) replace(name string, content []byte) {
	if c.must(c.w.to.Delete(c.Context(), name)); content != nil {
		c.must(c.w.to.Put(c.Context(), name, content))
	}
}

// flip changes one bit of an object.
func (c *world) flip(name string) {
	content := c.get(name)
	content[len(content)-1] ^= 1
	c.replace(name, content)
}

// unchanged returns a function that checks that the backup has the objects that it has now.
func (c *world) unchanged() func() {
	objects := func() map[string]string {
		all := map[string]string{tokenName: string(c.get(tokenName))}
		for _, dir := range []string{baseDir, logDir, moduleDir} {
			for _, s := range c.streams(dir) {
				for _, name := range s.names() {
					all[name] = string(c.get(name))
				}
			}
		}
		return all
	}
	before := objects()
	return func() {
		c.Helper()
		if !maps.Equal(before, objects()) {
			c.Error("another cluster has changed the backup")
		}
	}
}
