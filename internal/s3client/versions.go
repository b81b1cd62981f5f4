package s3client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// Purge deletes an object with all of its versions. If the service refuses that, Purge only hides
// the object, and reports that it is kept.
func (c *Client) Purge(ctx context.Context, bucket, name string) (kept bool, _ error) {
	for last := ""; ; { // each attempt of an upload may have left a version
		o, err := c.StatObject(ctx, bucket, name, minio.StatObjectOptions{})
		switch {
		case minio.ToErrorResponse(err).StatusCode == http.StatusNotFound:
			return false, nil
		case err != nil:
			return false, err
		case o.VersionID == "":
			return false, c.RemoveObject(ctx, bucket, name, minio.RemoveObjectOptions{})
		case o.VersionID == last:
			return false, fmt.Errorf("object %s still exists after its deletion", name)
		}
		last = o.VersionID
		err = c.RemoveObject(ctx, bucket, name, minio.RemoveObjectOptions{VersionID: o.VersionID})
		if Refused(err) || Unsupported(err) {
			return Refused(err), c.RemoveObject(ctx, bucket, name, minio.RemoveObjectOptions{})
		} else if err != nil {
			return false, err
		}
	}
}

// Refused reports whether the service has rejected a request for good. Not finding an object is
// no refusal.
func Refused(err error) bool {
	status := minio.ToErrorResponse(err).StatusCode
	return refused(status) && status != http.StatusNotFound && status != http.StatusRequestTimeout
}

// Unsupported reports whether the service lacks the feature that a request needs.
func Unsupported(err error) bool {
	return minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented
}
