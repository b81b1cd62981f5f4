// Package s3 stores blobs in an existing bucket of S3, or of a server with the same API.
//
// A blob is the object PREFIX/BUCKET/KEY, so other tools can read and write it. The server checks
// conditions and makes the ETags. A body that doesn't fit into one part is uploaded in several, one
// at a time, so memory doesn't grow with it.
//
// The package doesn't create the bucket, and enforces no quota.
package s3
