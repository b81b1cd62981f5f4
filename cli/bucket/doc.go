// Package bucket opens the buckets of blobs for commands.
package bucket
