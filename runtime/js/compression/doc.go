// Package compression compresses and decompresses for CompressionStream and DecompressionStream.
//
// Each call does a small, bounded step, so a guest can be interrupted between two of them. Output
// goes to the guest piece by piece, and only as fast as the script reads it. The host keeps only
// the window and the tables of each open stream, and counts them against the guest's memory limit.
//
//test:later
package compression
