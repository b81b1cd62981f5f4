package history

import (
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// word is the unit in which blocks are compared.
const word = 8

var errDelta = errors.New("a change in the history is malformed")

// AppendDelta appends the difference between two whole blocks with the number n, if they have any.
// before is nil for a new block.
func AppendDelta(delta []byte, n uint32, before, after []byte) []byte {
	differ := after
	if before != nil {
		var both [pages.BlockSize]byte
		differ = both[:subtle.XORBytes(both[:], before, after)]
	}
	last := 0 // the end of the previous run
	for from := 0; from < len(differ); from += word {
		to := from
		for to < len(differ) && binary.LittleEndian.Uint64(differ[to:]) != 0 {
			to += word
		}
		if to == from {
			continue
		}
		if last == 0 {
			delta = binary.AppendUvarint(delta, uint64(n))
		}
		delta = binary.AppendUvarint(binary.AppendUvarint(delta, uint64(to-from)), uint64(from-last))
		delta, from, last = append(delta, differ[from:to]...), to, to
	}
	if last == 0 {
		return delta
	}
	return append(delta, 0)
}

// applyDelta changes the blocks that block returns.
func applyDelta(delta []byte, block func(n uint64) ([]byte, error)) error {
	for len(delta) > 0 {
		n, size := binary.Uvarint(delta)
		if size <= 0 {
			return errDelta
		}
		to, err := block(n)
		if err == nil {
			delta, err = applyRuns(delta[size:], to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// applyRuns changes one block, and returns the rest of the delta.
func applyRuns(delta, block []byte) ([]byte, error) {
	for {
		length, size := binary.Uvarint(delta)
		if size <= 0 {
			return nil, errDelta
		}
		if delta = delta[size:]; length == 0 {
			return delta, nil
		}
		distance, size := binary.Uvarint(delta)
		if left := uint64(len(block)); size <= 0 || distance > left || length > min(left-distance, uint64(len(delta)-size)) {
			return nil, errDelta
		}
		run := block[distance:][:length]
		subtle.XORBytes(run, run, delta[size:][:length])
		delta, block = delta[size:][length:], block[distance+length:]
	}
}
