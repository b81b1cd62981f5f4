package stream

import (
	"context"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
)

// provider is a directory with blobs in memory, and an observer that ignores their calls.
type provider struct {
	capability.Observer

	blobs memory.Blobs
}

func (p *provider) Find(capability.Call) (any, error)                                              { return &p.blobs, nil }
func (*provider) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (*provider) Denied(capability.Caller, string, string, *capability.Error)                      {}
func (*provider) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

func TestOpenTransfersEndWithTheirGrant(t *testing.T) {
	want := func(err error, status capability.Status) {
		t.Helper()
		if (err != nil || status != capability.OK) && !blob.Is(err, status) {
			t.Fatalf("got %v, want %s", err, status)
		}
	}
	p, table, name := &provider{}, &Table{}, Name{CapabilityID: "blob", Key: "a"}
	defer table.CloseAll()
	s := capability.NewSession(capability.Caller{Name: "web"}, []*capability.Grant{{
		CapabilityId: "blob", ProviderType: capability.TypeBlob, Permissions: []string{capability.BlobRead, capability.BlobWrite},
	}}, p, p)
	etag := blobtest.Put(t, &p.blobs, "web", "a", []byte("old")).ETag
	_, _, err := table.Get(t.Context(), s, name, Range{Length: -1}, "other")
	want(err, capability.Conflict)
	reader, _, err := table.Get(t.Context(), s, name, Range{Length: -1}, etag)
	want(err, capability.OK)
	_, err = table.Read(reader, make([]byte, 1))
	want(err, capability.OK)
	writer, err := table.Put(t.Context(), s, name, capability.PutOptions{})
	want(err, capability.OK)
	want(table.Write(writer, []byte("new")), capability.OK)
	want(table.Write(reader, []byte("new")), capability.InvalidRequest)

	s.SetGrants(nil)
	_, err = table.Read(reader, make([]byte, 1))
	want(err, capability.UnknownGrant)
	_, err = table.Commit(writer)
	want(err, capability.UnknownGrant)
	blobtest.Want(t, &p.blobs, "web", "a", []byte("old"))
}
