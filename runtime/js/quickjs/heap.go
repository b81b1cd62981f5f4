package quickjs

import "slices"

// The heap is that of dlmalloc. A chunk has its size and flags in the four bytes before its
// content. A free one has links at its start, and its size again at its end.
const (
	headBytes, inUse, flagBits = 4, 2, 7
	linkBytes, footBytes       = 32, 8
)

// Tidy prepares the guest's memory for a snapshot. It clears what is unused, because pages of zeros
// take no space. No function of the engine may be running.
//
// grow is how many bytes a run may allocate before its first collection of cycles, which writes to
// all pages.
func (e *Engine) Tidy(grow uint32) {
	e.call(jsRunGC, e.runtime)
	stack := e.scratches - stackBytes // the first chunk
	clearWritten(e.view(stack, stackBytes+allScratches))
	var used uint32
	for at := stack; at < e.memory.Size(); {
		head := e.numberAt(at - headBytes)
		size := head &^ flagBits
		if size == 0 || size > e.memory.Size()-at { // the end of the heap
			break
		}
		if head&inUse != 0 {
			used += size
		} else if size > linkBytes+footBytes {
			clearWritten(e.view(at+linkBytes, size-linkBytes-footBytes))
		}
		at += size
	}
	e.call(jsSetGCThreshold, e.runtime, uint64(used-stackBytes+grow))
}

// clearWritten clears memory without writing to the pages that are zero anyway.
func clearWritten(b []byte) {
	for piece := range slices.Chunk(b, 4<<10) {
		if slices.Max(piece) != 0 {
			clear(piece)
		}
	}
}
