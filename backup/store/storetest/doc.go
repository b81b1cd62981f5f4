// Package storetest runs an S3 server on loopback for tests, which can fail on demand.
package storetest
