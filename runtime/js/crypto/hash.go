package crypto

import (
	"crypto"
	"crypto/hmac"
	_ "crypto/md5"  //nolint:gosec // Workers and Node have it
	_ "crypto/sha1" //nolint:gosec // the standard has it
	_ "crypto/sha256"
	"crypto/sha3"
	_ "crypto/sha512" // each registers its hashes
	"encoding"
	"hash"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

var hashes = map[string]crypto.Hash{
	"MD5": crypto.MD5, "SHA-1": crypto.SHA1,
	"SHA-224": crypto.SHA224, "SHA-256": crypto.SHA256, "SHA-384": crypto.SHA384, "SHA-512": crypto.SHA512,
	"SHA-512/224": crypto.SHA512_224, "SHA-512/256": crypto.SHA512_256,
	"SHA3-224": crypto.SHA3_224, "SHA3-256": crypto.SHA3_256, "SHA3-384": crypto.SHA3_384, "SHA3-512": crypto.SHA3_512,
}

func hashNamed(name string) (crypto.Hash, error) {
	h, ok := hashes[name]
	if !ok {
		return 0, native.Errorf("NotSupportedError", "there is no hash %.40q: use one such as SHA-256", name)
	}
	return h, nil
}

// digest hashes data, after the data of a state if there is one. With a key it returns the HMAC.
func digest(c *native.Call) (any, error) {
	h, key, err := resume(c)
	if err != nil {
		return nil, err
	}
	sum := h.Sum(nil)
	if key != nil {
		h.Reset()
		h.Write(padded(key, 0x5c))
		h.Write(sum)
		sum = h.Sum(sum[:0])
	}
	return sum, nil
}

// updateHash has the arguments of digest, and returns a state.
func updateHash(c *native.Call) (any, error) {
	h, _, err := resume(c)
	if err != nil {
		return nil, err
	}
	return h.(encoding.BinaryMarshaler).MarshalBinary()
}

// resume returns a hash that has read the call's data, and the key of its HMAC as one block.
// Package hmac can't be used here, because it doesn't export its state.
func resume(c *native.Call) (h hash.Hash, key []byte, err error) {
	kind, err := hashNamed(c.Text(0))
	if err != nil {
		return nil, nil, err
	}
	h = kind.New()
	if c.Has(2) {
		key = blockOf(c.Run, h, c.Bytes(2))
	}
	if c.Has(3) {
		if !restore(h, c.Bytes(3)) {
			return nil, nil, native.TypeError("this is not the state of a hash with %s", kind)
		}
	} else if key != nil {
		h.Write(padded(key, 0x36))
	}
	write(c.Run, h, c.Bytes(1))
	return h, key, nil
}

// restore reports whether a hash has accepted a state.
func restore(h hash.Hash, state []byte) bool {
	if h.(encoding.BinaryUnmarshaler).UnmarshalBinary(state) != nil {
		return false
	}
	// The last byte can say that the hash has given its result, and then a write would panic.
	_, isSHA3 := h.(*sha3.SHA3)
	return !isSHA3 || state[len(state)-1] == 0
}

// maxShake limits a result of SHAKE in bytes, to what takes a few milliseconds.
const maxShake = 1 << 20

// shake hashes data with SHAKE128 or SHAKE256, after the data of a state if there is one. It
// returns the new state, or with a length, a result of that length.
func shake(c *native.Call) (any, error) {
	h := sha3.NewSHAKE256()
	if c.Text(0) == "SHAKE128" {
		h = sha3.NewSHAKE128()
	}
	if c.Has(2) {
		state := c.Bytes(2)
		fresh, _ := h.MarshalBinary()                                                                // it never fails
		if len(state) != len(fresh) || state[len(state)-1] != 0 || h.UnmarshalBinary(state) != nil { // see restore
			return nil, native.TypeError("this is not the state of a hash with %.40s", c.Text(0))
		}
	}
	for piece := range pieces(c.Run, c.Bytes(1)) {
		_, _ = h.Write(piece) // it never fails
	}
	if !c.Has(3) {
		return h.MarshalBinary()
	}
	length := c.Int(3)
	if length < 0 || length > maxShake {
		return nil, native.RangeError("outputLength is %d, but must be from 0 to %d", length, maxShake)
	}
	sum := make([]byte, length)
	_, err := h.Read(sum)
	return sum, err
}

// blockOf returns the block that stands for a key in an HMAC. It leaves h reset.
func blockOf(r *native.Run, h hash.Hash, key []byte) []byte {
	block := make([]byte, h.BlockSize())
	if len(key) > len(block) {
		write(r, h, key)
		key = h.Sum(nil)
		h.Reset()
	}
	copy(block, key)
	return block
}

func padded(block []byte, pad byte) []byte {
	result := make([]byte, len(block))
	for i, b := range block {
		result[i] = b ^ pad
	}
	return result
}

// newHMAC yields while it hashes a long key.
func newHMAC(r *native.Run, kind crypto.Hash, key []byte) hash.Hash {
	return hmac.New(kind.New, blockOf(r, kind.New(), key))
}

func write(r *native.Run, h hash.Hash, data []byte) {
	for piece := range pieces(r, data) {
		h.Write(piece)
	}
}
