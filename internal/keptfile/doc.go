// Package keptfile stores a protobuf message in a file with a checksum.
//
// The file begins with a header that has the CRC-32C of the rest. The header is encoded as field
// 15, which no stored message may use. So versions without checksums skip it, and can read the
// file. This package reads their files too: these begin with field 1.
//
// The package doesn't repair a damaged file, and can't tell that a file is outdated.
package keptfile
