package data

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// ownKeys are replicated keys with one replica.
type ownKeys struct{ *replica.Group }

func (k ownKeys) Store(id string, q capability.Quota) capability.KV { return k.Group.Store(id, q) }

// lead returns the service of a node that leads the keys.
func lead(t *testing.T) *Service {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	must(t, err)
	addr := port.Addr().String()
	g, err := replica.New(replica.Config{
		NodeID: "n", Dir: t.TempDir(), TimingMultiplier: 1, Addr: func(string) string { return addr },
		OpenStream: func() replica.StreamLayer { return port.ReplicaStream(addr) },
	})
	must(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		must(t, errors.Join(g.Close(), port.Close()))
	})
	g.Follow(&pb.ReplicaGroup{Generation: 1, FounderId: "n", Voters: []*pb.ProviderPlace{{NodeId: "n", RpcAddr: addr}}})
	for {
		changed := g.Changed()
		if _, self := g.Leader(); self {
			return New(Config{Keys: ownKeys{g}})
		}
		<-changed
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// set writes keys, given as PROVIDER/BUCKET/KEY. An empty value deletes one.
func set(t *testing.T, s *Service, all map[string]string) {
	t.Helper()
	var paths []string
	for path := range all {
		paths = append(paths, path)
	}
	must(t, inParallel(t.Context(), paths, func(ctx context.Context, path string) (err error) {
		at := strings.SplitN(path, "/", 3)
		if store := s.cfg.Keys.Store(at[0], unlimited); all[path] == "" {
			_, err = store.Delete(ctx, at[1], at[2], nil)
		} else {
			_, err = store.Set(ctx, at[1], at[2], []byte(all[path]), capability.SetOptions{})
		}
		return err
	}))
}

func export(t *testing.T, s *Service) (all []*pb.KeyRange) {
	t.Helper()
	var b bytes.Buffer
	must(t, s.writeRanges(t.Context(), nil, &b))
	for from := bufio.NewReader(&b); ; {
		r := &pb.KeyRange{}
		err := protodelim.UnmarshalFrom(from, r)
		if errors.Is(err, io.EOF) {
			return all
		}
		must(t, err)
		all = append(all, r)
	}
}

func content(t *testing.T, s *Service) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, r := range export(t, s) {
		for _, k := range r.GetKeys() {
			all[markOf(r.GetBucket())+"/"+k.GetKey()] = string(k.GetValue())
		}
	}
	return all
}

func restore(t *testing.T, s *Service, overwrite bool, ranges ...*pb.KeyRange) {
	t.Helper()
	for _, r := range ranges {
		_, err := s.RestoreKeys(t.Context(), &pb.RestoreKeysRequest{Range: r, BackupId: "b", Overwrite: overwrite})
		must(t, err)
	}
}

// The revisions of a new cluster once began at 1 again, so that a compare-and-swap with a revision
// of the old cluster could succeed.
func TestRestoreRepeatsNoRevision(t *testing.T) {
	t.Parallel()
	old := lead(t)
	set(t, old, map[string]string{"kv/b/lock": "saved"})
	saved := export(t, old)
	last, err := old.cfg.Keys.Store("kv", unlimited).Set(t.Context(), "b", "lock", []byte("later"), capability.SetOptions{})
	must(t, err)
	for name, s := range map[string]*Service{"the same cluster": old, "a new cluster": lead(t)} {
		restore(t, s, true, saved...)
		e, err := s.cfg.Keys.Store("kv", unlimited).Get(t.Context(), "b", "lock")
		if err != nil || string(e.Value) != "saved" || e.Revision <= last {
			t.Errorf("%s has %q at revision %d, %v; want a revision after %d", name, e.Value, e.Revision, err, last)
		}
	}
}

// many returns keys for more than two ranges, and some that are large.
func many() map[string]string {
	all := map[string]string{"kv/b/a": "1", "other/b/a": "2", "own:/b/a": "3"}
	for n := range 2*rangeKeys + 10 {
		all[fmt.Sprintf("kv/many/%04d", n)] = fmt.Sprint(n)
	}
	for n := range 5 {
		all[fmt.Sprint("kv/large/", n)] = strings.Repeat("x", capability.MaxValue)
	}
	return all
}

func TestOverwritingLeavesExactlyTheSavedKeys(t *testing.T) {
	t.Parallel()
	s, want := lead(t), many()
	set(t, s, want)
	saved := export(t, s)
	later := map[string]string{
		"kv/many/!": "first", "kv/many/0999a": "between", "kv/many/z": "last", "kv/many/0007": "", "kv/b/a": "new",
	}
	for n := range capability.MaxList + 10 {
		later[fmt.Sprint("kv/many/1500-", n)] = "more than a page"
	}
	set(t, s, later)
	set(t, s, map[string]string{"kv/later/a": "stays"})
	want["kv/later/a"] = "stays"
	restore(t, s, true, saved...)
	restore(t, s, true, saved[len(saved)-3:]...) // their answers were lost
	for _, r := range saved {                    // a late repetition must not delete the keys of other ranges
		if r.GetAfter() == "" {
			restore(t, s, true, r)
		}
	}
	if got := content(t, s); !maps.Equal(got, want) {
		t.Errorf("there are %d keys, want %d; kv/b/a is %q", len(got), len(want), got["kv/b/a"])
	}
}

func TestInterruptedRestoreContinuesAndOverwritesNothing(t *testing.T) {
	t.Parallel()
	old, s, want := lead(t), lead(t), many()
	set(t, old, want)
	saved := export(t, old)
	inUse := func(providerID, bucket, backupID string) bool {
		resp, err := s.CheckBuckets(t.Context(), &pb.CheckBucketsRequest{
			Buckets: []*pb.Bucket{{ProviderId: providerID, Name: bucket}}, BackupId: backupID,
		})
		must(t, err)
		return len(resp.GetInUse()) > 0
	}
	for _, r := range saved {
		if r.GetAfter() == "" {
			restore(t, s, false, r)
		}
	}
	newer := map[string]string{"kv/many/0001": "newer", "kv/many/2001": "newer", "kv/many/new": "newer"}
	set(t, s, newer)
	if inUse("kv", "many", "b") || !inUse("kv", "many", "another") || !inUse("kv", "b", "b") || inUse("kv", "empty", "b") {
		t.Error("an unfinished bucket must be free for its own backup only, and a finished one for none")
	}
	if inUse("own:", "b", "b") {
		t.Error("a bucket of the cluster itself is in use")
	}
	restore(t, s, false, saved...)
	maps.Copy(want, newer)
	if got := content(t, s); !maps.Equal(got, want) || !inUse("kv", "many", "b") {
		t.Errorf("there are %d keys, want %d; kv/many/2001 is %q", len(got), len(want), got["kv/many/2001"])
	}
}

func TestRestoredKeysExpireWhenTheyWouldHave(t *testing.T) {
	t.Parallel()
	s, then := lead(t), time.Now().Add(24*time.Hour)
	resp, err := s.RestoreKeys(t.Context(), &pb.RestoreKeysRequest{Range: &pb.KeyRange{
		Bucket: &pb.Bucket{ProviderId: "kv", Name: "b"}, Last: true, Keys: []*pb.StoredKey{
			{Key: "expired", ExpiresAt: timestamppb.New(time.Now().Add(-time.Second))},
			{Key: "forever"},
			{Key: "tomorrow", ExpiresAt: timestamppb.New(then)},
		},
	}})
	must(t, err)
	keys := export(t, s)[0].GetKeys()
	if resp.GetExpired() != 1 || len(keys) != 2 || keys[0].GetExpiresAt() != nil ||
		keys[1].GetExpiresAt().AsTime().Sub(then).Abs() > time.Minute {
		t.Errorf("%v, %v", resp, keys)
	}
}

// Guests can write while the keys are being read.
func TestExportedKeysAreFromOneMoment(t *testing.T) {
	t.Parallel()
	s := lead(t)
	set(t, s, map[string]string{"kv/a/a": "before", "kv/z/z": "before"})
	err := s.cfg.Keys.Export(t.Context(), func(_, bucket, _ string, value []byte, _ time.Time) error {
		if string(value) != "before" {
			t.Errorf("bucket %s has a value from after the start of the export", bucket)
		}
		set(t, s, map[string]string{"kv/a/a": "after", "kv/z/z": "after"})
		return nil
	})
	must(t, err)
}

func TestInvalidRangesAreRejected(t *testing.T) {
	b := &pb.Bucket{ProviderId: "kv", Name: "b"}
	for want, r := range map[string]*pb.KeyRange{
		"need names":   {},
		"of blobs":     {Bucket: &pb.Bucket{ProviderId: capability.BlobNames + "blob", Name: "b"}},
		"not sorted":   {Bucket: b, After: "b", Keys: []*pb.StoredKey{{Key: "a"}}},
		"key is empty": {Bucket: b, Keys: []*pb.StoredKey{{}}},
		"the limit is": {Bucket: b, Keys: []*pb.StoredKey{{Key: "a", Value: make([]byte, capability.MaxValue+1)}}},
	} {
		_, err := New(Config{}).RestoreKeys(t.Context(), &pb.RestoreKeysRequest{Range: r})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// With the catalog of its original, a restored cluster would delete the original's objects.
func TestCatalogOfContentsInS3IsNeitherSavedNorRestored(t *testing.T) {
	t.Parallel()
	s := lead(t)
	set(t, s, map[string]string{capability.BlobCatalog + "/b/k": "ours"})
	restore(t, s, true, &pb.KeyRange{Bucket: &pb.Bucket{ProviderId: capability.BlobCatalog, Name: "b"}, Last: true})
	_, err := s.cfg.Keys.Store(capability.BlobCatalog, unlimited).Get(t.Context(), "b", "k")
	if saved := content(t, s); err != nil || len(saved) > 0 {
		t.Errorf("reading the catalog gives %v, and a snapshot has %v", err, saved)
	}
}
