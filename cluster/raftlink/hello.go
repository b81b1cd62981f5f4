package raftlink

import (
	"encoding/binary"
	"io"
	"math"
)

// SendsHello reports whether a caller begins like the [Gate] of any founding. It reads that
// beginning, so the connection is of no use afterwards.
func SendsHello(caller io.Reader) bool {
	const generation, idLength = 8, 36
	var begin [generation + 2]byte
	if _, err := io.ReadFull(caller, begin[:]); err != nil || binary.BigEndian.Uint64(begin[:]) > math.MaxUint32 {
		return false
	}
	founder, purpose := begin[generation], begin[generation+1]
	return founder == idLength || founder == 0 && (purpose == forRaft || purpose == forQuestions)
}
