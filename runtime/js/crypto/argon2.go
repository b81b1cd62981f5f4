package crypto

import (
	"encoding/binary"
	"math/bits"

	"golang.org/x/crypto/blake2b"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The variants of Argon2, and its older version. As in the reference implementation, any other
// number means the current version.
const (
	argon2d, argon2i, argon2id = 0, 1, 2
	argon2Old                  = 0x10
)

const (
	argon2Block, argon2Slices = 1024, 4 // bytes; parts of a pass
	// argon2Step is how many blocks a step fills. They take about 5 ms.
	argon2Step = 4096
)

type block [argon2Block / 8]uint64

// argon2 is a hash of RFC 9106 in progress. Go's package of that name can't pause, and lacks
// secrets, Argon2d and the older version.
type argon2 struct {
	variant, version, passes, lanes, length int

	memory    []block // one lane after another
	segment   int     // the number of blocks in a lane's slice
	filled    int     // counts blocks by pass, slice, lane and place
	addresses block
}

type argon2s struct{ native.Handles[*argon2] }

// beginArgon2 takes a password, a salt, a secret, associated data, the variant, the version, the
// memory in KiB, the passes, the lanes and the length. It returns a handle.
func beginArgon2(c *native.Call) (any, error) {
	kib := c.Int(6)
	a := &argon2{variant: c.Int(4), version: c.Int(5), passes: c.Int(7), lanes: c.Int(8), length: c.Int(9)}
	switch {
	case a.variant < argon2d || a.variant > argon2id:
		return nil, native.RangeError("Argon2 has no type %d", a.variant)
	case len(c.Bytes(1)) < 8 || a.length < 4 || a.length > maxDerived:
		return nil, native.RangeError("Argon2 needs a salt of at least 8 bytes, and gives 4 to %d bytes", maxDerived)
	case a.passes >= 1<<24:
		return nil, native.RangeError("Argon2 takes a time cost of at most %d, not %d", 1<<24-1, a.passes)
	case a.passes < 1 || a.lanes < 1 || a.lanes >= 1<<24 || kib < 2*argon2Slices*a.lanes:
		return nil, native.RangeError("Argon2 needs a time cost and a parallelism from 1, and a memory cost of 8 times the parallelism")
	case kib > (c.MemoryLimit-c.Held())/argon2Block:
		return nil, native.RangeError("Argon2 needs %d MiB with this memory cost, but %d MiB are left: raise --memory",
			kib>>10, (c.MemoryLimit-c.Held())>>20)
	}
	a.segment = kib / (argon2Slices * a.lanes)
	blocks := a.segment * argon2Slices * a.lanes
	if err := c.Hold(blocks * argon2Block); err != nil {
		return nil, err
	}
	a.memory = make([]block, blocks)
	seed, _ := blake2b.New512(nil) // only a key can be wrong
	for _, n := range []int{a.lanes, a.length, kib, a.passes, a.version, a.variant} {
		seed.Write(withNumber(nil, n))
	}
	for n := range 4 {
		seed.Write(withNumber(nil, len(c.Bytes(n))))
		write(c.Run, seed, c.Bytes(n))
	}
	for lane := range a.lanes {
		c.Yield()
		for n := range 2 {
			first := longHash(argon2Block, withNumber(withNumber(seed.Sum(nil), n), lane))
			for word := range a.memory[0] {
				a.memory[lane*a.segment*argon2Slices+n][word] = binary.LittleEndian.Uint64(first[8*word:])
			}
		}
	}
	return native.State[argon2s](c.Run).Add(a), nil
}

// stepArgon2 returns nothing, or at last the hash.
func stepArgon2(c *native.Call) (any, error) {
	all := native.State[argon2s](c.Run)
	a, err := all.Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	for range min(argon2Step, a.passes*len(a.memory)-a.filled) {
		a.fill()
		c.Yield()
	}
	if a.filled < a.passes*len(a.memory) {
		return nil, nil
	}
	var last block
	for lane := range a.lanes {
		last.xor(&a.memory[(lane+1)*a.segment*argon2Slices-1])
		c.Yield()
	}
	var sum []byte
	for _, word := range last {
		sum = binary.LittleEndian.AppendUint64(sum, word)
	}
	delete(all.All, c.Int(0))
	return longHash(a.length, sum), c.Hold(-len(a.memory) * argon2Block)
}

// fill computes the next block.
func (a *argon2) fill() {
	place, lane := a.filled%a.segment, a.filled/a.segment%a.lanes
	slice, pass := a.filled/a.segment/a.lanes%argon2Slices, a.filled/len(a.memory)
	a.filled++
	isFirst, columns := pass == 0 && slice == 0, a.segment*argon2Slices
	independent := a.variant == argon2i || a.variant == argon2id && pass == 0 && slice < argon2Slices/2
	if independent && place%len(a.addresses) == 0 {
		var zero, once block
		once.add(&zero, &block{
			uint64(pass), uint64(lane), uint64(slice), uint64(len(a.memory)), uint64(a.passes), uint64(a.variant),
			uint64(place/len(a.addresses) + 1),
		})
		a.addresses = zero
		a.addresses.add(&zero, &once)
	}
	if isFirst && place < 2 {
		return
	}
	column := slice*a.segment + place
	previous := &a.memory[lane*columns+(column+columns-1)%columns]
	random := previous[0]
	if independent {
		random = a.addresses[place%len(a.addresses)]
	}

	// The other block is one of those that are finished, and more likely a recent one.
	otherLane, start, finished := int(random>>32)%a.lanes, 0, slice*a.segment
	if pass > 0 {
		start, finished = (slice+1)*a.segment, columns-a.segment
	}
	if isFirst || otherLane == lane {
		otherLane, finished = lane, finished+place-1
	} else if place == 0 {
		finished--
	}
	low := random & (1<<32 - 1)
	back := int((low * low >> 32) * uint64(finished) >> 32)
	next := &a.memory[lane*columns+column]
	if a.version == argon2Old {
		*next = block{}
	}
	next.add(previous, &a.memory[otherLane*columns+(start+finished-1-back)%columns])
}

func (b *block) xor(other *block) {
	for n := range b {
		b[n] ^= other[n]
	}
}

// add combines the block with the compression of two others.
func (b *block) add(x, y *block) {
	mixed := *x
	mixed.xor(y)
	b.xor(&mixed)
	for row := range 8 {
		mixed.permute(16*row, 2)
	}
	for column := range 8 {
		mixed.permute(2*column, 16)
	}
	b.xor(&mixed)
}

// permute mixes eight pairs of words. They begin at an index, with a distance between them.
func (b *block) permute(at, distance int) {
	p0, p1, p2, p3 := b[at:][:2], b[at+distance:][:2], b[at+2*distance:][:2], b[at+3*distance:][:2]
	p4, p5, p6, p7 := b[at+4*distance:][:2], b[at+5*distance:][:2], b[at+6*distance:][:2], b[at+7*distance:][:2]
	p0[0], p2[0], p4[0], p6[0] = quarter(p0[0], p2[0], p4[0], p6[0])
	p0[1], p2[1], p4[1], p6[1] = quarter(p0[1], p2[1], p4[1], p6[1])
	p1[0], p3[0], p5[0], p7[0] = quarter(p1[0], p3[0], p5[0], p7[0])
	p1[1], p3[1], p5[1], p7[1] = quarter(p1[1], p3[1], p5[1], p7[1])
	p0[0], p2[1], p5[0], p7[1] = quarter(p0[0], p2[1], p5[0], p7[1])
	p0[1], p3[0], p5[1], p6[0] = quarter(p0[1], p3[0], p5[1], p6[0])
	p1[0], p3[1], p4[0], p6[1] = quarter(p1[0], p3[1], p4[0], p6[1])
	p1[1], p2[0], p4[1], p7[0] = quarter(p1[1], p2[0], p4[1], p7[0])
}

func quarter(a, b, c, d uint64) (_, _, _, _ uint64) {
	a = multiplyAdd(a, b)
	d = bits.RotateLeft64(d^a, -32)
	c = multiplyAdd(c, d)
	b = bits.RotateLeft64(b^c, -24)
	a = multiplyAdd(a, b)
	d = bits.RotateLeft64(d^a, -16)
	c = multiplyAdd(c, d)
	return a, bits.RotateLeft64(b^c, -63), c, d
}

func multiplyAdd(x, y uint64) uint64 { return x + y + 2*uint64(uint32(x))*uint64(uint32(y)) }

// longHash is the function H' of the RFC.
func longHash(length int, data []byte) []byte {
	out := make([]byte, 0, length)
	data = append(withNumber(nil, length), data...)
	for length-len(out) > blake2b.Size {
		sum := blake2b.Sum512(data)
		out, data = append(out, sum[:blake2b.Size/2]...), sum[:]
	}
	last, _ := blake2b.New(length-len(out), nil) // the size is valid
	last.Write(data)
	return last.Sum(out)
}

func withNumber(to []byte, n int) []byte { return binary.LittleEndian.AppendUint32(to, uint32(n)) }
