// Package store keeps the objects of backups in an S3 bucket or in a directory.
//
// It asks little of a service, so that all of them work alike: whole objects of a few MiB, sorted
// lists, and deletes. It uses no conditional writes, no multipart uploads, and no checksum other
// than Content-MD5, because services differ in those.
//
// It doesn't know what objects contain. It never looks for credentials by itself.
package store
