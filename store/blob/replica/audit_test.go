package replica

import (
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestDeletedContentSurvivesAPassingDenial(t *testing.T) {
	t.Parallel()
	for _, moves := range []bool{false, true} {
		b := newBucket(t)
		c, nodes := evictedIn(t, b, 1, 0, photo)
		n := nodes[0]
		c.delete(n, "a")
		name := b.want(1)[0]
		body, _, _, err := b.Client.GetObject(t.Context(), b.Bucket, name, minio.GetObjectOptions{})
		c.must(err)
		good, err := io.ReadAll(body)
		c.must(errors.Join(err, body.Close()))
		for _, object := range []string{"short", "X" + string(good[1:])} {
			b.put(name, object)
			if moves { // without that, the restore must find the damage by itself
				c.must(n.audit(t.Context()))
			}
			if n.link(t.Context(), photo) == nil {
				t.Fatalf("a restore relies on the object %q", object)
			}
		}
		b.put(name, string(good))
		if moves {
			c.moveTo(newBucket(t))
			c.rounds(1, n)
			c.must(n.audit(t.Context()))
			c.rounds(1, n)
			b.Break(storetest.Refuse)
		}
		c.must(n.link(t.Context(), photo))
		blobtest.Want(t, n.blobs(), "b", "a", photo)
	}
}

func (b *bucket) put(name, content string) {
	b.t.Helper()
	_, err := b.Client.Client.PutObject(b.t.Context(), b.Bucket, name, strings.NewReader(content), int64(len(content)),
		minio.PutObjectOptions{DisableContentSha256: true})
	if err != nil {
		b.t.Fatal(err)
	}
}

// inGlacier gives all objects that storage class. One of them can't be read.
func inGlacier(unreadable string) storetest.Fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		w.Header().Set("X-Amz-Storage-Class", "GLACIER")
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, unreadable) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>InvalidObjectState</Code></Error>")
			return
		}
		got := httptest.NewRecorder()
		server.ServeHTTP(got, r)
		maps.Copy(w.Header(), got.Header())
		w.WriteHeader(got.Code)
		_, _ = io.WriteString(w,
			strings.ReplaceAll(got.Body.String(), "</Contents>", "<StorageClass>GLACIER</StorageClass></Contents>"))
	}
}

func TestArchivedObjectIsReportedAndReplaced(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	blobtest.Want(t, n.blobs(), "b", "a", photo)
	b.Break(inGlacier(b.want(1)[0]))
	if c.evict(n) != 1 {
		t.Fatal("the only readable copy was evicted")
	}
	if _, err := n.Verify(t.Context(), damage.Now); !errors.Is(err, errArchived) {
		t.Errorf("verify: %v", err)
	}
	c.rounds(2, n)
	if err := n.audit(t.Context()); err != nil || c.evict(n) != 0 {
		t.Errorf("the new object doesn't count: %v", err)
	}
	blobtest.Want(t, n.blobs(), "b", "a", photo)
}

// Such an object can be read today, so the doubt would end, and the last file would be evicted.
func TestTemporaryCopyOfAnArchivedObjectStaysDoubted(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n, hash := nodes[0], sha256.Sum256(photo)
	b.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		w.Header().Set("X-Amz-Restore", `ongoing-request="false", expiry-date="Fri, 01 Jan 2100 00:00:00 GMT"`)
		server.ServeHTTP(w, r)
	})
	for _, archived := range []bool{true, false} {
		cat, en, err := lookUp(c.view(n).Find, hash)
		c.must(errors.Join(err, n.doubt(t.Context(), hash, en.GetObject())))
		known := n.clearDoubt(t.Context(), cat, en)
		en, err = readEntry(c.view(n).Find, hash)
		if err != nil || !known || en.GetDoubted() != archived {
			t.Errorf("archived: %t, known: %t, doubted: %t, %v", archived, known, en.GetDoubted(), err)
		}
		b.Mend()
	}
}

func TestAuditAsksNoBucketThatIsForgottenOrAway(t *testing.T) {
	t.Parallel()
	c, nodes := evictedIn(t, newBucket(t), 1, 0, photo)
	n := nodes[0]
	cat, en, err := lookUp(c.view(n).Find, sha256.Sum256(photo))
	c.must(err)
	en.Object = "forgotten/" + en.GetObject()
	if err := n.readObject(t.Context(), cat, en); !errors.Is(err, errNoFile) {
		t.Errorf("an object in an unknown folder: %v", err)
	}
	n.s3Failed.Store(new(time.Now().Add(time.Hour))) // however slow the machine is
	if err := n.auditDeleted(t.Context(), cat, nil); !errors.Is(err, errSilent) {
		t.Errorf("after a failed read: %v", err)
	}
}

func TestErasedContentLeavesNoVersionOrIsReported(t *testing.T) {
	t.Parallel()
	for _, refused := range []bool{false, true} {
		server := storetest.StartVersioned(t)
		if refused {
			server.Storage.AccessKeyId = storetest.WriterKey
		}
		b := bucketOn(t, server)
		c, nodes := evictedIn(t, b, 1, 0, photo)
		b.put(b.want(1)[0], "a repeated upload")
		c.delete(nodes[0], "a")
		c.eraseHistory(nodes...)
		c.rounds(enoughRounds, nodes...)
		b.want(0)
		kept, all := false, minio.ListObjectsOptions{Prefix: b.Prefix, Recursive: true, WithVersions: true}
		for o := range b.Client.ListObjectsIter(t.Context(), b.Bucket, all) {
			c.must(o.Err)
			kept = true
		}
		if use := c.status(nodes[0]).GetUse(); kept != refused || use.GetKeepsVersions() != refused {
			t.Errorf("refused: %t, kept: %t, status: %v", refused, kept, use)
		}
	}
}
