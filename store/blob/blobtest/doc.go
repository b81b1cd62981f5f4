// Package blobtest checks that an engine keeps the promises of [capability.Blobs].
package blobtest
