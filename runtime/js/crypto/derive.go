package crypto

import (
	"crypto"
	"crypto/subtle"
	"encoding/binary"

	"golang.org/x/crypto/salsa20/salsa" //nolint:staticcheck // scrypt is defined with this function

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The libraries' functions for these algorithms can't yield, and scripts choose how long they take.
// Tests compare the results.

// maxDerived limits the length of a derived key, in bytes.
const maxDerived = 1 << 20

func checkLength(length, limit int) error {
	if length < 0 || length > limit {
		return failed("can't derive %d bytes: the limit is %d", length, limit)
	}
	return nil
}

func derivePBKDF2(c *native.Call) (any, error) {
	password, salt, rounds, length := c.Bytes(1), c.Bytes(2), c.Int(3), c.Int(4)
	kind, err := hashNamed(c.Text(0))
	if err != nil {
		return nil, err
	}
	if rounds < 1 {
		return nil, failed("PBKDF2 needs at least 1 iteration, but got %d", rounds)
	}
	if err := checkLength(length, maxDerived); err != nil {
		return nil, err
	}
	return pbkdf2(c.Run, kind, password, salt, rounds, length), nil
}

// pbkdf2 follows RFC 8018.
func pbkdf2(r *native.Run, kind crypto.Hash, password, salt []byte, rounds, length int) []byte {
	mac := newHMAC(r, kind, password)
	key := make([]byte, 0, length+kind.Size())
	link := make([]byte, 0, kind.Size())
	for n := uint32(1); len(key) < length; n++ {
		r.Yield()
		mac.Reset()
		write(r, mac, salt)
		mac.Write(binary.BigEndian.AppendUint32(link[:0], n))
		link = mac.Sum(link[:0])
		key = append(key, link...)
		block := key[len(key)-len(link):]
		for round := 1; round < rounds; round++ {
			if round%128 == 0 {
				r.Yield()
			}
			mac.Reset()
			mac.Write(link)
			link = mac.Sum(link[:0])
			subtle.XORBytes(block, block, link)
		}
	}
	return key[:length]
}

// deriveHKDF follows RFC 5869.
func deriveHKDF(c *native.Call) (any, error) {
	material, salt, info, length := c.Bytes(1), c.Bytes(2), c.Bytes(3), c.Int(4)
	kind, err := hashNamed(c.Text(0))
	if err != nil {
		return nil, err
	}
	if err := checkLength(length, 255*kind.Size()); err != nil {
		return nil, err
	}
	extractor := newHMAC(c.Run, kind, salt)
	write(c.Run, extractor, material)
	expander := newHMAC(c.Run, kind, extractor.Sum(nil))
	key := make([]byte, 0, length+kind.Size())
	for n := byte(1); len(key) < length; n++ {
		expander.Reset()
		expander.Write(key[max(0, len(key)-kind.Size()):])
		write(c.Run, expander, info)
		expander.Write([]byte{n})
		key = expander.Sum(key)
	}
	return key[:length], nil
}

// deriveScrypt follows RFC 7914, whose N, r and p are cost, width and lanes.
func deriveScrypt(c *native.Call) (any, error) {
	password, salt, cost, width, lanes, length := c.Bytes(0), c.Bytes(1), c.Int(2), c.Int(3), c.Int(4), c.Int(5)
	if cost < 2 || cost&(cost-1) != 0 || width < 1 || lanes < 1 {
		return nil, native.RangeError("scrypt needs a power of 2 as N, and positive r and p, but got %d, %d and %d", cost, width, lanes)
	}
	if err := checkLength(length, maxDerived); err != nil {
		return nil, err
	}
	needed := 128 * float64(width) * float64(cost+lanes+1)
	if needed > float64(c.MemoryLimit-c.Held()) {
		return nil, native.RangeError("scrypt needs %.0f MiB with these parameters, but %d MiB are left: lower N, or raise --memory",
			needed/(1<<20), (c.MemoryLimit-c.Held())>>20)
	}
	if err := c.Hold(int(needed)); err != nil {
		return nil, err
	}
	defer c.Hold(-int(needed)) //nolint:errcheck // releasing can't fail

	size := 128 * width
	blocks := pbkdf2(c.Run, crypto.SHA256, password, salt, 1, lanes*size)
	table, spare := make([]byte, cost*size), make([]byte, size)
	for lane := range lanes {
		block := blocks[lane*size:][:size]
		for i := range cost {
			copy(table[i*size:], block)
			mix(c.Run, block, table[i*size:][:size])
		}
		for range cost {
			i := int(binary.LittleEndian.Uint64(block[size-64:]) & uint64(cost-1))
			subtle.XORBytes(spare, block, table[i*size:][:size])
			mix(c.Run, block, spare)
		}
	}
	return pbkdf2(c.Run, crypto.SHA256, password, blocks, 1, length), nil
}

// mix is the function scryptBlockMix.
func mix(r *native.Run, out, in []byte) {
	state := [64]byte(in[len(in)-64:])
	for i := range len(in) / 64 {
		if i%1024 == 0 {
			r.Yield()
		}
		subtle.XORBytes(state[:], state[:], in[i*64:][:64])
		salsa.Core208(&state, &state)
		copy(out[i%2*len(in)/2+i/2*64:], state[:])
	}
}
