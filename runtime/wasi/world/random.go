package world

import (
	"crypto/rand"
	"encoding/binary"
	"math"
	"slices"
)

var randomFunctions = Functions{
	"wasi:random/random#get-random-bytes":            randomBytes,
	"wasi:random/random#get-random-u64":              func(c Call) { c.Result().SetUint(randomNumber()) },
	"wasi:random/insecure#get-insecure-random-bytes": randomBytes,
	"wasi:random/insecure#get-insecure-random-u64":   func(c Call) { c.Result().SetUint(randomNumber()) },
	"wasi:random/insecure-seed#insecure-seed":        randomSeed,

	"wasi:random/random@0.3#get-random-bytes":            someRandomBytes,
	"wasi:random/insecure@0.3#get-insecure-random-bytes": someRandomBytes,
	"wasi:random/insecure-seed#get-insecure-seed":        randomSeed,
}

// randomSeed always returns the same numbers to a guest.
func randomSeed(c Call) {
	if c.seed == nil {
		c.seed = &[2]uint64{randomNumber(), randomNumber()}
	}
	c.Result().Field(0).SetUint(c.seed[0])
	c.Result().Field(1).SetUint(c.seed[1])
}

func randomNumber() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

func randomBytes(c Call) { c.fillRandom(min(c.Arg(0).Uint(), math.MaxUint32)) }

// maxRandom is how many random bytes a guest for WASI 0.3 gets at once. It may ask for more than
// its memory holds.
const maxRandom = 1 << 20

func someRandomBytes(c Call) { c.fillRandom(min(c.Arg(0).Uint(), maxRandom)) }

func (c Call) fillRandom(n uint64) {
	for part := range slices.Chunk(c.Result().Room(int(n)), Piece) {
		_, _ = rand.Read(part)
		c.Yield(c.Context)
	}
}
