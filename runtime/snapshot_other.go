//go:build !linux || portable

package runtime

import "bytes"

// image is the content of a memory in a snapshot.
type image struct {
	size, used uint64
	data       []byte
}

func newImage(memory []byte) (*image, error) {
	return &image{size: uint64(len(memory)), used: uint64(len(memory)), data: bytes.Clone(memory)}, nil
}

func (i *image) close() {}

// load makes a memory of the image's size equal to the image.
func (i *image) load(memory []byte) error {
	copy(memory, i.data)
	return nil
}

// restore makes a memory equal to the image. The memory may have grown. The result is how many
// bytes it takes.
func (i *image) restore(memory []byte) (kept uint64, err error) {
	clear(memory[copy(memory, i.data):])
	return uint64(len(memory)), nil
}

// ownBytes returns how many bytes a memory may have of its own.
func ownBytes(memory []byte) uint64 { return uint64(len(memory)) }
