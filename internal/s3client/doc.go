// Package s3client connects to a service with the API of S3, for blobs and for backups. It decides
// about endpoints, credentials and retries, and explains the errors that all requests share.
package s3client
