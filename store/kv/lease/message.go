package lease

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"time"
)

// Slot stands for the keys and buckets whose names have the same hash.
type Slot uint16

const slots = 1 << 12

// SlotOf returns the slot of a name. It must be the same in all versions.
func SlotOf(name []byte) Slot { return Slot(crc32.ChecksumIEEE(name) % slots) }

type kind byte

// The holder sends the first four kinds, and the grantor the others.
const (
	hello    kind = iota + 1 // nodes has the holder and the grantor
	ask                      // for a promise; each gets one grant
	heard                    // answers the oldest notice without an answer
	giveBack                 // the holder has dropped the promise
	grant                    // a refusal if it lasts no time
	notice                   // writes up to the index change the slots
	recall
)

// message travels on a line: a connection from a holder to a grantor. A line keeps the order of its
// messages, and delivers nothing after it has lost one.
type message struct {
	kind    kind
	term    uint64
	applied uint64 // the last write in the sender's copy
	lasts   time.Duration
	clock   int64 // by which the leader lets keys expire
	// The first grant of a leader's promise has the voters, and the last write without a notice.
	index uint64
	nodes []string
	slots []Slot
}

// maxMessage is more than a notice of all slots takes.
const maxMessage = 1 << 15

var errMessage = errors.New("the message about a lease is malformed")

// encode returns the length in two bytes, and the fields as varints.
func (m message) encode() []byte {
	b := make([]byte, 2, 64)
	for _, n := range []uint64{uint64(m.kind), m.term, m.applied, uint64(m.lasts), uint64(m.clock), m.index, uint64(len(m.nodes))} {
		b = binary.AppendUvarint(b, n)
	}
	for _, id := range m.nodes {
		b = append(binary.AppendUvarint(b, uint64(len(id))), id...)
	}
	for _, s := range m.slots {
		b = binary.AppendUvarint(b, uint64(s))
	}
	binary.BigEndian.PutUint16(b, uint16(len(b)-2))
	return b
}

func readMessage(from io.Reader) (m message, err error) {
	var size uint16
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return m, err
	}
	if size > maxMessage {
		return m, errMessage
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(from, b); err != nil {
		return m, err
	}
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			n, err = len(b), errMessage
		}
		b = b[n:]
		return v
	}
	m = message{kind: kind(next()), term: next(), applied: next(), lasts: time.Duration(next()), clock: int64(next()), index: next()}
	for range next() {
		n := next()
		if err != nil || n > uint64(len(b)) {
			return m, errMessage
		}
		m.nodes, b = append(m.nodes, string(b[:n])), b[n:]
	}
	for len(b) > 0 {
		m.slots = append(m.slots, Slot(next()%slots))
	}
	return m, err
}
