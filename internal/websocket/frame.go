package websocket

import (
	"encoding/binary"
	"fmt"
	"math"
)

// MaxMessage limits a client's message, and so each of its frames, in bytes.
const MaxMessage = 4 << 20

// Opcode is the type of a frame.
type Opcode byte

// The opcodes. All others are reserved.
const (
	OpContinuation Opcode = 0
	OpText         Opcode = 1
	OpBinary       Opcode = 2
	OpClose        Opcode = 8
	OpPing         Opcode = 9
	OpPong         Opcode = 10
)

// Code says why a connection was closed.
type Code uint16

// The codes that nodes send or report.
const (
	Normal        Code = 1000
	GoingAway     Code = 1001
	ProtocolError Code = 1002
	NoCode        Code = 1005 // the close frame is empty
	Abnormal      Code = 1006 // there was no close frame
	InvalidText   Code = 1007
	TooBig        Code = 1009
	InternalError Code = 1011
	Restart       Code = 1012
	TryAgainLater Code = 1013
)

// MayBeSent reports whether a close frame may have the code.
func (c Code) MayBeSent() bool {
	return c >= Normal && c <= 1003 || c >= InvalidText && c <= 1014 || c >= 3000 && c <= 4999
}

// MaxControl limits the payload of close frames, pings and pongs, in bytes.
const MaxControl = 125

// Header is the beginning of a frame.
type Header struct {
	Opcode   Opcode
	Final    bool
	Reserved byte // the bits for extensions
	Masked   bool
	Mask     [4]byte
	Length   uint64 // of the payload
}

// ParseHeader returns the header at the start of b, and its size. The size is 0 if b is too short.
func ParseHeader(b []byte) (h Header, size int) {
	if len(b) < 2 {
		return Header{}, 0
	}
	h = Header{Opcode: Opcode(b[0] & 0x0f), Final: b[0]&0x80 != 0, Reserved: b[0] & 0x70, Masked: b[1]&0x80 != 0}
	switch h.Length, size = uint64(b[1]&0x7f), 2; {
	case h.Length == 126 && len(b) >= 4:
		h.Length, size = uint64(binary.BigEndian.Uint16(b[2:])), 4
	case h.Length == 127 && len(b) >= 10:
		h.Length, size = binary.BigEndian.Uint64(b[2:]), 10
	case h.Length >= 126:
		return Header{}, 0
	}
	if !h.Masked {
		return h, size
	}
	if copy(h.Mask[:], b[size:]) < len(h.Mask) {
		return Header{}, 0
	}
	return h, size + len(h.Mask)
}

// Append appends the header to b.
func (h Header) Append(b []byte) []byte {
	first, second := byte(h.Opcode)|h.Reserved, byte(0)
	if h.Final {
		first |= 0x80
	}
	if h.Masked {
		second = 0x80
	}
	switch {
	case h.Length < 126:
		b = append(b, first, second|byte(h.Length))
	case h.Length <= math.MaxUint16:
		b = binary.BigEndian.AppendUint16(append(b, first, second|126), uint16(h.Length))
	default:
		b = binary.BigEndian.AppendUint64(append(b, first, second|127), h.Length)
	}
	if h.Masked {
		b = append(b, h.Mask[:]...)
	}
	return b
}

// IsControl reports whether the frame is not a part of a message.
func (h Header) IsControl() bool { return h.Opcode >= OpClose }

// AppendPayload appends the frame's payload to b, without the mask.
func (h Header) AppendPayload(b, payload []byte) []byte {
	for n, c := range payload {
		b = append(b, c^h.Mask[n%len(h.Mask)])
	}
	return b
}

// Frame returns a frame of a server, with a whole message or a control payload.
func Frame(op Opcode, payload []byte) []byte {
	return append(Header{Opcode: op, Final: true, Length: uint64(len(payload))}.Append(nil), payload...)
}

// Closing is the content of a close frame.
type Closing struct {
	Code   Code
	Reason string // at most 123 bytes
}

// ParseClosing parses the payload of a close frame, without its mask.
func ParseClosing(payload []byte) Closing {
	if len(payload) < 2 {
		return Closing{Code: NoCode}
	}
	return Closing{Code(binary.BigEndian.Uint16(payload)), string(payload[2:])}
}

// Payload returns the payload of the close frame.
func (c Closing) Payload() []byte {
	if c.Code == NoCode {
		return nil
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(c.Code)), c.Reason...)
}

// Error implements the error interface.
func (c *Closing) Error() string { return fmt.Sprintf("%s (close code %d)", c.Reason, c.Code) }

// frames follows the frames of one direction.
type frames struct {
	fromClient bool
	extended   bool // the handshake has agreed on an extension

	left       uint64 // bytes of the current frame
	fragmented bool   // the current message has more frames
	message    uint64 // its size so far
}

// begin takes the start of the next frame: the header of a part of a message, or a whole control
// frame. It returns how many bytes of b that is, or 0 if b is too short.
func (f *frames) begin(b []byte) (h Header, size int, invalid *Closing) {
	if h, size = ParseHeader(b); size == 0 {
		return h, 0, nil
	}
	if invalid = f.check(h); invalid != nil {
		return h, 0, invalid
	}
	if h.IsControl() {
		if size += int(h.Length); size > len(b) {
			return h, 0, nil
		}
		return h, size, nil
	}
	f.left, f.fragmented, f.message = h.Length, !h.Final, f.message+h.Length
	if h.Final {
		f.message = 0
	}
	return h, size, nil
}

func (f *frames) check(h Header) *Closing {
	switch {
	case h.Masked != f.fromClient:
		return &Closing{ProtocolError, "clients must mask their frames, and servers must not"}
	case h.Opcode > OpPong || h.Opcode > OpBinary && h.Opcode < OpClose:
		return &Closing{ProtocolError, fmt.Sprintf("opcode %d is reserved", h.Opcode)}
	case h.Reserved != 0 && !f.extended:
		return &Closing{ProtocolError, "a frame has bits for an extension, but there is none"}
	case h.IsControl() && (!h.Final || h.Length > MaxControl || h.Opcode == OpClose && h.Length == 1):
		return &Closing{ProtocolError, "a control frame is fragmented, or has an invalid length"}
	case h.IsControl():
		return nil
	case f.fragmented != (h.Opcode == OpContinuation):
		return &Closing{ProtocolError, "the fragments of a message are out of order"}
	case f.fromClient && h.Length > MaxMessage-f.message:
		return &Closing{TooBig, fmt.Sprintf("the message exceeds %d MiB", MaxMessage>>20)}
	}
	return nil
}

// skip takes up to n bytes of the current frame, and returns how many.
func (f *frames) skip(n int) int {
	n = int(min(uint64(n), f.left))
	f.left -= uint64(n)
	return n
}

// controlPayload returns the payload of a whole control frame, without the mask.
func controlPayload(h Header, frame []byte) []byte {
	return h.AppendPayload(nil, frame[len(frame)-int(h.Length):])
}
