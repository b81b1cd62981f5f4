// Package snapshotfile writes and reads the files of `operator snapshot`.
//
// A file starts with a line that names its format. Format 1 has only metadata: the SHA-256 of a
// Snapshot message, and that message. Format 2 also has apps, modules, keys, databases and blobs,
// so it is a stream of SnapshotPart messages. Each has its length in front, as four big-endian
// bytes, and a checksum after it: the SHA-256 of the previous checksum, the length and the message.
// So a part is checked before it is used, and can't be missing, repeated or moved. The last part
// says that it is the last.
//
// A further kind of data is a further kind of part. A version that doesn't know a part refuses the
// file, so that it restores nothing by halves, but can still read the metadata.
//
// Memory doesn't grow with the size of keys, databases, modules and blobs. Files aren't compressed,
// and callers encrypt them as a whole.
package snapshotfile
