package runtime

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

const allBlobs = "blob=blob:read,blob:write,blob:delete"

// storedBlobs returns the keys in the bucket of the instance "guest".
func storedBlobs(t *testing.T, e *engines) string {
	t.Helper()
	all, _, err := e.blobs.List(t.Context(), "guest", "", "", capability.MaxList)
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, b := range all {
		keys = append(keys, b.Key)
	}
	return strings.Join(keys, " ")
}

// beginBlob opens a writer and writes to it.
func beginBlob(c *callee, key string) int {
	c.tb.Helper()
	writer := int(c.call("blob_put", "blob", "", key, "", "", "", 0))
	c.want(0, "blob_write", writer, "content")
	return writer
}

func TestOpenBlobsAreLimitedAndEndWithTheGuest(t *testing.T) {
	services := newEngines()
	c := newCallee(t, newEngine(t), services.session(t, "guest", allBlobs))
	c.want(0, "blob_commit", beginBlob(c, "stored"))
	var reader, writer int
	for range stream.MaxReaders {
		reader = int(c.call("blob_get", "blob", "", "stored", 0, -1, ""))
	}
	for range stream.MaxWriters {
		writer = beginBlob(c, "unfinished")
	}
	c.want(int64(capability.Exhausted), "blob_get", "blob", "", "stored", 0, -1, "")
	c.want(int64(capability.Exhausted), "blob_put", "blob", "", "another", "", "", "", 0)
	c.want(int64(capability.InvalidRequest), "blob_commit", reader)
	c.want(int64(capability.InvalidRequest), "blob_read", writer, 0, 1)
	c.want(0, "blob_close", writer)
	writer = beginBlob(c, "another")

	c.i.host.close() // as at the end of a reused guest's request
	if next := beginBlob(c, "next"); next <= writer {
		t.Errorf("id %d after %d", next, writer)
	}
	c.want(int64(capability.InvalidRequest), "blob_commit", writer)
	c.want(int64(capability.InvalidRequest), "blob_read", reader, 0, 1)
	if keys := storedBlobs(t, services); keys != "stored" {
		t.Errorf("stored %q", keys)
	}
}

func TestBlobWithAFailedWriteIsNotStored(t *testing.T) {
	services := newEngines()
	c := newCallee(t, newEngine(t), services.session(t, "guest", allBlobs))
	c.want(int64(capability.InvalidRequest), "blob_put", "blob", "", "", "", "", "", 0)
	c.want(int64(capability.InvalidRequest), "blob_put", "blob", "", "k", "", "no list", "", 0)
	c.want(int64(capability.InvalidRequest), "blob_put", "blob", "", "k", "", "", "", 2)
	writer := beginBlob(c, "k")
	c.want(int64(capability.InvalidRequest), "blob_write", writer, 1<<30, 1)
	c.want(int64(capability.InvalidRequest), "blob_commit", writer)
	if keys := storedBlobs(t, services); keys != "" {
		t.Errorf("stored %q", keys)
	}
}

func TestRevokingEndsOpenBlobs(t *testing.T) {
	const denied = int64(capability.PermissionDenied)
	services := newEngines()
	session := services.session(t, "guest", allBlobs)
	c := newCallee(t, newEngine(t), session)
	c.want(0, "blob_commit", beginBlob(c, "stored"))
	reader, writing, complete := int(c.call("blob_get", "blob", "", "stored", 0, -1, "")), beginBlob(c, "a"), beginBlob(c, "b")
	c.want(2, "blob_read", reader, 0, 2)
	session.SetGrants(parseGrants(t, "blob=blob:delete"))
	c.want(denied, "blob_read", reader, 0, 2)
	c.want(denied, "blob_write", writing, "more")
	c.want(denied, "blob_commit", complete)
	session.SetGrants(parseGrants(t, allBlobs))
	c.want(denied, "blob_read", reader, 0, 2)
	c.want(denied, "blob_commit", writing)
	if keys := storedBlobs(t, services); keys != "stored" {
		t.Errorf("stored %q", keys)
	}
}
