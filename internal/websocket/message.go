package websocket

// Assembler turns the frames that a [Conn] has read into messages, for guests without a library.
// The Conn has checked their order and size. The zero value is ready for use.
type Assembler struct {
	pending []byte // frames, of which the last may be incomplete
	op      Opcode // of the current message
	message []byte
}

// Add adds bytes of the connection.
func (a *Assembler) Add(b []byte) { a.pending = append(a.pending, b...) }

// Size returns how many bytes the assembler holds.
func (a *Assembler) Size() int { return len(a.pending) + len(a.message) }

// Next returns the next whole message or control frame, and reports whether there is one.
func (a *Assembler) Next() (op Opcode, payload []byte, ok bool) {
	for {
		h, size := ParseHeader(a.pending)
		if size == 0 || h.Length > uint64(len(a.pending)-size) {
			return 0, nil, false
		}
		payload = a.pending[size : size+int(h.Length)]
		if a.pending = a.pending[size+len(payload):]; len(a.pending) == 0 {
			a.pending = nil // an idle connection must not keep the room for a large message
		}
		if h.IsControl() {
			return h.Opcode, h.AppendPayload(nil, payload), true
		}
		if h.Opcode != OpContinuation {
			a.op = h.Opcode
		}
		if a.message = h.AppendPayload(a.message, payload); h.Final {
			payload, a.message = a.message, nil
			return a.op, payload, true
		}
	}
}
