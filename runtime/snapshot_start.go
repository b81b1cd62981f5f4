package runtime

import (
	"cmp"
	cryptorand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// startup records what a guest asks the host for before its first request. A snapshot contains the
// answers, so they must suit all requests. In particular, no two requests may get the same random
// numbers, or numbers from generators with the same seed.
//
// Go's runtime always asks for the time and for a seed of its own generators. They get new seeds
// for each request. The seeds of hash tables stay the same, as in any server.
type startup struct {
	cgi    bool   // the environment describes the request or the job
	unsafe string // the first function that no guest may call
	inGo   string // the first function that only Go's runtime may call
	seeded bool   // it has asked for random numbers
}

const lastStream = 2 // standard error

// note is called for each call of the host.
func (s *startup) note(function string, args []uint64) {
	switch function {
	case "args_get", "args_sizes_get", "clock_res_get", "fd_fdstat_get", "fd_prestat_get", "fd_prestat_dir_name", "sched_yield":
		return
	case "fd_fdstat_set_flags":
		if uint32(args[0]) <= lastStream { // they have no effect there
			return
		}
	case "environ_get", "environ_sizes_get":
		if !s.cgi {
			return
		}
	case "clock_time_get":
		s.inGo = cmp.Or(s.inGo, function)
		return
	case "random_get":
		if uint32(args[1]) == generatorSeed && !s.seeded {
			s.inGo, s.seeded = cmp.Or(s.inGo, function), true
			return
		}
	}
	s.unsafe = cmp.Or(s.unsafe, function)
}

// generators returns the addresses of the generators that need new seeds for each request. It
// returns an error if a snapshot of the guest would not suit all requests.
func (s *startup) generators(guest *sandbox) ([]int, error) {
	if s.unsafe == "" && s.inGo == "" {
		return nil, nil
	}
	if s.unsafe != "" || guest.module == nil || len(guest.memories) == 0 || guest.module.ExportedGlobal(meter.Drawn) == nil {
		hint := ""
		if s.unsafe == "" && s.seeded { // it does the same as Go's runtime
			hint = "; build Go programs without -ldflags=-s"
		}
		return nil, fmt.Errorf("it calls %s when it starts%s", cmp.Or(s.unsafe, s.inGo), hint)
	}
	if guest.module.ExportedGlobal(meter.Drawn).Get() != 0 {
		return nil, errors.New("it uses random numbers or the time when it starts")
	}
	all := findGenerators(guest.memories[0].reserved[:guest.memories[0].size])
	if len(all) != runtimeGenerators {
		return nil, fmt.Errorf("it has %d generators of random numbers, not the %d of Go's runtime", len(all), runtimeGenerators)
	}
	return all, nil
}

// A generator of Go's runtime is a chacha8rand.State: a block of random numbers, the seed that they
// follow from, the index of the next number, how many numbers to use, and the number of the block
// times 4. It's the same algorithm as in math/rand/v2.
const (
	blockNumbers    = 32
	generatorSeed   = 32
	seedAt          = 8 * blockNumbers
	nextAt          = seedAt + generatorSeed
	usableAt        = nextAt + 4
	blockAt         = usableAt + 4
	generatorBytes  = blockAt + 4
	blocksPerSeed   = 4
	numbersForSeeds = 4 // at the end of the last block

	// runtimeGenerators is how many there are: one for the only thread, and one to seed those of
	// other threads.
	runtimeGenerators = 2
	// mostCandidates limits how long the search takes if a guest fills its memory with what looks like
	// generators.
	mostCandidates = 10_000
)

// findGenerators returns the addresses of all ChaCha8 generators in a memory.
func findGenerators(memory []byte) (all []int) {
	candidates := 0
	for at := 0; at+generatorBytes <= len(memory) && candidates < mostCandidates; at += 8 {
		b := memory[at : at+generatorBytes]
		usable, block := binary.LittleEndian.Uint32(b[usableAt:]), binary.LittleEndian.Uint32(b[blockAt:])
		want := uint32(blockNumbers)
		if block == 4*(blocksPerSeed-1) {
			want -= numbersForSeeds
		}
		if usable != want || block%4 != 0 || block >= 4*blocksPerSeed {
			continue
		}
		candidates++
		if isGenerator(b, usable, block) {
			all = append(all, at)
		}
	}
	return all
}

// isGenerator reports whether the numbers are those that follow from the seed.
func isGenerator(b []byte, usable, block uint32) bool {
	source := rand.NewChaCha8([generatorSeed]byte(b[seedAt:]))
	for range block / 4 * blockNumbers {
		source.Uint64()
	}
	for n := range usable {
		if binary.LittleEndian.Uint64(b[8*n:]) != source.Uint64() {
			return false
		}
	}
	return true
}

// reseed gives a generator a new seed.
func reseed(b []byte) {
	seed := b[seedAt:nextAt]
	_, _ = cryptorand.Read(seed) // never fails
	source := rand.NewChaCha8([generatorSeed]byte(seed))
	for n := range blockNumbers {
		binary.LittleEndian.PutUint64(b[8*n:], source.Uint64())
	}
	binary.LittleEndian.PutUint32(b[nextAt:], 0)
	binary.LittleEndian.PutUint32(b[usableAt:], blockNumbers)
	binary.LittleEndian.PutUint32(b[blockAt:], 0)
}
