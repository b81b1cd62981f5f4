package pages

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Unknown is the checksum of a block whose content isn't known. No block matches it.
const Unknown = 0

var emptyChecksum = Checksum(emptyBlock[:])

// Checksum returns the checksum of a block. The last block of a file is padded with zeros.
func Checksum(block []byte) uint32 { return max(atomicfile.Checksum(0, block), Unknown+1) }

// weight returns what a block adds to [State.Sum]. It mixes the bits as SplitMix64 does, so that
// changes of different blocks don't cancel each other out.
func weight(n, checksum uint32) uint64 {
	x := uint64(n)<<32 | uint64(checksum) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// SumOf returns the [State.Sum] of a file with these checksums.
func SumOf(checksums []uint32) (sum uint64) {
	for n, checksum := range checksums {
		sum += weight(uint32(n), checksum)
	}
	return sum
}

// Sum reads a database, and returns its [State.Sum].
func Sum(from Reader) (sum uint64, _ error) {
	whole := make([]byte, BlockSize)
	for n := range Blocks(from.Size()) {
		if err := from.ReadBlock(n, 0, whole); err != nil {
			return 0, err
		}
		sum += weight(n, Checksum(whole))
	}
	return sum, nil
}

// Checksums returns the checksums of a file that should have the given size. Those of the blocks
// that it lacks are [Unknown].
func Checksums(from io.Reader, size int64) ([]uint32, error) {
	all, whole := make([]uint32, Blocks(size)), make([]byte, BlockSize)
	for n := range all {
		clear(whole)
		_, err := io.ReadFull(from, whole[:min(BlockSize, size-int64(n)*BlockSize)])
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		all[n] = Checksum(whole)
	}
	return all, nil
}
