package raftlink

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// A seal is a mark and a CRC-32C. It ends the extensions of each stored entry, and each stored
// value, so it is written in the same transaction.
//
// Versions without seals can use such a file. They ignore extensions, and read only the first eight
// bytes of a number. They take a sealed vote for a vote for somebody else, which is safe.
const (
	sealMark = "\x00\xffs1"
	sealSize = len(sealMark) + crc32.Size
)

// seal returns content with a seal, which also covers the context.
func seal(content []byte, context ...[]byte) []byte {
	sum := atomicfile.Checksum(0, content)
	for _, part := range context {
		sum = atomicfile.Checksum(sum, part)
	}
	return binary.BigEndian.AppendUint32(slices.Concat(content, []byte(sealMark)), sum)
}

// unseal returns the content, and reports whether its seal is intact.
func unseal(sealed []byte, context ...[]byte) (content []byte, intact bool) {
	if len(sealed) > sealSize {
		content = sealed[:len(sealed)-sealSize]
	}
	return content, bytes.Equal(sealed, seal(content, context...))
}

func headerOf(e *raft.Log) []byte {
	return append(binary.BigEndian.AppendUint64(keyOf(e.Index), e.Term), byte(e.Type))
}

// keyOf returns a number as raft-boltdb stores it.
func keyOf(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// sealEntry returns a copy of an entry with a seal. The entry may have one already: an older
// version that leads with our file sends the seals along.
func sealEntry(e *raft.Log) *raft.Log {
	sealed := *e
	if _, has := unseal(e.Extensions, headerOf(e), e.Data); !has {
		sealed.Extensions = seal(e.Extensions, headerOf(e), e.Data)
	}
	return &sealed
}

// unsealEntry removes the seal of an entry, and reports whether it was intact.
func unsealEntry(e *raft.Log) (intact bool) {
	e.Extensions, intact = unseal(e.Extensions, headerOf(e), e.Data)
	return intact
}

// isOldEntry reports whether a version without seals has stored an entry. Its encoding says that it
// has no extensions. An entry whose field has a damaged name decodes the same, but doesn't say so.
func isOldEntry(encoded []byte) bool {
	const field = "\xaaExtensions"
	at := bytes.LastIndex(encoded, []byte(field))
	const fieldsAfter = 80 // at most so many bytes; anything earlier is in the entry's data
	if at < 0 || len(encoded)-at > fieldsAfter {
		return false
	}
	rest := encoded[at+len(field):]
	return bytes.HasPrefix(rest, []byte{0xc0}) || bytes.HasPrefix(rest, []byte{0xa0}) // nil or empty
}

// isOldValue reports whether a version without seals has stored a value.
func isOldValue(key, value []byte) bool {
	switch string(key) {
	case "CurrentTerm", "LastVoteTerm":
		return len(value) == len(keyOf(0))
	case "LastVoteCand": // an address
		return utf8.Valid(value) && !bytes.ContainsFunc(value, unicode.IsControl)
	}
	return false
}
