package crypto

import (
	"bytes"
	"slices"

	"golang.org/x/crypto/blowfish" //nolint:staticcheck // bcrypt is made of it

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	bcryptKey, bcryptSalt, bcryptSum = 72, 16, 23 // bytes
	// bcryptBytes is the size of a hash in progress.
	bcryptBytes = 5 << 10
	// bcryptRounds is how many rounds a step has. They take about 5 ms.
	bcryptRounds = 64
)

// bcrypt is a hash in progress. Go's package of that name takes no salt, and can't pause.
type bcrypt struct {
	cipher    *blowfish.Cipher
	key, salt []byte
	rounds    int // that are left
}

type bcrypts struct{ native.Handles[*bcrypt] }

// beginBcrypt takes a key with its final zero, a salt and a cost. It returns a handle.
func beginBcrypt(c *native.Call) (_ any, err error) {
	key, salt, cost := c.Bytes(0), c.Bytes(1), c.Int(2)
	if len(salt) != bcryptSalt || cost < 4 || cost > 31 {
		return nil, native.Errorf("Error", "bcrypt needs a salt of 16 bytes, and a cost from 4 to 31")
	}
	b := &bcrypt{key: bytes.Clone(key[:min(len(key), bcryptKey)]), salt: bytes.Clone(salt), rounds: 1 << cost}
	if b.cipher, err = blowfish.NewSaltedCipher(b.key, b.salt); err == nil {
		err = c.Hold(bcryptBytes)
	}
	if err != nil {
		return nil, err
	}
	return native.State[bcrypts](c.Run).Add(b), nil
}

// stepBcrypt returns the number of rounds that are left, or at last the hash.
func stepBcrypt(c *native.Call) (any, error) {
	all := native.State[bcrypts](c.Run)
	b, err := all.Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	for range min(b.rounds, bcryptRounds) {
		blowfish.ExpandKey(b.key, b.cipher)
		blowfish.ExpandKey(b.salt, b.cipher)
		c.Yield()
	}
	if b.rounds -= bcryptRounds; b.rounds > 0 {
		return b.rounds, nil
	}
	sum := []byte("OrpheanBeholderScryDoubt")
	for block := range slices.Chunk(sum, blowfish.BlockSize) {
		for range 64 {
			b.cipher.Encrypt(block, block)
		}
	}
	delete(all.All, c.Int(0))
	return sum[:bcryptSum], c.Hold(-bcryptBytes)
}
