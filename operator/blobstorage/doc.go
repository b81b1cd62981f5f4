// Package blobstorage keeps the setting that says where the contents of replicated blobs belong:
// on the disks of the voters, or in S3.
//
// The setting names a location, and has the address and the credentials of each location in use. A
// location is a name that stays when those change. The [Service] on the leader tests a bucket,
// stores the setting, and reports the progress. [Locations] gives each voter its clients.
//
// This package copies and deletes no contents. The engine of the blobs does that, and follows the
// setting by itself, so a move needs neither its command nor its first leader.
package blobstorage
