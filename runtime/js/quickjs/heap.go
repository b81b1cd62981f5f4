package quickjs

import "slices"

// The heap is that of dlmalloc. A chunk has its size and flags in the four bytes before its
// content. A free one has links at its start, and its size again at its end.
const (
	headBytes, inUse, flagBits = 4, 2, 7
	linkBytes, footBytes       = 32, 8

	chunksBetweenYielding = 16 << 10
)

// Tidy prepares the guest's memory for a snapshot. It clears what is unused, because pages of zeros
// take no space. No function of the engine may be running.
func (e *Engine) Tidy() {
	e.collect()
	clearWritten(e.view(e.scratches-stackBytes, stackBytes+allScratches))
	for at, size := range e.freeChunks {
		if size > linkBytes+footBytes {
			clearWritten(e.view(at+linkBytes, size-linkBytes-footBytes))
		}
	}
}

// freeBytes returns the size of the free chunks that any small allocation can use.
func (e *Engine) freeBytes() (sum uint32) {
	for _, size := range e.freeChunks {
		if size >= smallBytes {
			sum += size
		}
	}
	return sum
}

// freeChunks yields the address and size of each free chunk.
func (e *Engine) freeChunks(yield func(at, size uint32) bool) {
	for n, at := 1, e.scratches-stackBytes; at < e.memory.Size(); n++ { // the stack is the first chunk
		head := e.numberAt(at - headBytes)
		size := head &^ flagBits
		if size == 0 || size > e.memory.Size()-at || head&inUse == 0 && !yield(at, size) {
			return
		}
		if at += size; n%chunksBetweenYielding == 0 {
			e.host.Yield()
		}
	}
}

// clearWritten clears memory without writing to the pages that are zero anyway.
func clearWritten(b []byte) {
	for piece := range slices.Chunk(b, 4<<10) {
		if slices.Max(piece) != 0 {
			clear(piece)
		}
	}
}
