package store

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/internal/s3client"
)

// What becomes of an object whose writer wants to destroy it. The values are stored, and shown.
const (
	Unversioned = "unversioned" // it is gone
	Deletable   = "deletable"   // it has versions, but the writer can delete them
	Locked      = "locked"      // the writer can delete its versions once their Object Lock has expired
	Changeable  = "changeable"  // a policy keeps its versions, but the writer can change that policy
	Protected   = "protected"   // its versions stay
)

// Protection writes an object, tries to destroy it, and returns what has become of it.
func Protection(ctx context.Context, of Store) (string, error) {
	b, ok := of.(bucket)
	if !ok {
		return Unversioned, nil
	}
	name := "probe-" + rand.Text()
	if err := b.Put(ctx, name, []byte(name)); err != nil {
		return "", err
	}
	state, err := b.destroy(ctx, b.key(name))
	if err != nil {
		return "", errors.Join(b.explain("test the protection of", name, err), b.Delete(ctx, name))
	}
	if state == Deletable {
		return state, nil
	}
	return state, b.Delete(ctx, name)
}

func (b bucket) destroy(ctx context.Context, key string) (state string, _ error) {
	o, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err != nil || o.VersionID == "" || o.VersionID == "null" { // null while versioning is suspended
		return Unversioned, err
	}
	remove := func(key string, bypass bool) error {
		return b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{VersionID: o.VersionID, GovernanceBypass: bypass})
	}
	for _, bypass := range []bool{false, true} {
		if err := remove(key, bypass); s3client.Unsupported(err) {
			return Unversioned, nil
		} else if !s3client.Refused(err) {
			return Deletable, err
		}
	}
	// With this header, MinIO deletes all versions whatever the policy says about them.
	if err := b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{ForceDelete: true}); err == nil {
		_, err = b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{VersionID: o.VersionID})
		if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
			return Deletable, nil
		} else if err != nil && !s3client.Refused(err) {
			return "", err
		}
	} else if !s3client.Refused(err) {
		return "", err
	}
	// No lock protects an object that doesn't exist, so only a policy refuses this.
	err = remove(key+"-absent", false)
	switch status := minio.ToErrorResponse(err).StatusCode; {
	case status == http.StatusForbidden:
		return b.tryPolicy(ctx)
	case err != nil && status/100 != 4:
		return "", err
	case o.Metadata.Get("X-Amz-Object-Lock-Retain-Until-Date") != "":
		return Locked, nil
	}
	return Unversioned, nil // the service names versions, but doesn't take their ids
}

// tryPolicy finds out whether the writer may change the bucket's policy, which Ceph allows to each
// key of the owner. Servers check that before they reject this policy, so nothing changes.
// Amazon S3 refuses with 405 if the key belongs to another account than the bucket.
func (b bucket) tryPolicy(ctx context.Context) (state string, _ error) {
	err := b.client.SetBucketPolicy(ctx, b.name, "not JSON")
	switch status := minio.ToErrorResponse(err).StatusCode; {
	case status == http.StatusForbidden, status == http.StatusMethodNotAllowed, s3client.Unsupported(err):
		return Protected, nil
	case err == nil, status == http.StatusBadRequest:
		return Changeable, nil
	}
	return "", err
}
