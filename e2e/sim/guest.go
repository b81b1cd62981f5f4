package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
)

// guest returns a module that sleeps forever, one hour at a time. It is written by hand, because it
// is so small.
func guest() []byte { return sleeper(time.Hour, 1, nil) }

// stepGuest returns a module that ends after [stepTakes].
func stepGuest() []byte { return sleeper(stepTakes, 0, nil) }

// writerGuest returns a process that runs a statement after each [writesEvery].
func writerGuest() []byte {
	return sleeper(writesEvery, 1, []byte{
		0x41, 1, // the connection
		0x41, 48, 0x41, 3, // the capability
		0x41, 0, 0x41, 0, // the database
		0x41, 51, 0x41, 6, // the statement
		0x41, 0, 0x41, 0, 0x41, 0, 0x41, 0, // its arguments and their names
		0x41, 0, 0x42, 0, // flags and timeout
		0x10, 1, // sql_run
		0x1A, // drop
	})
}

// sleeper returns a module that sleeps, and repeats that if again is 1. With code to run before
// each sleep, it is a process.
func sleeper(sleeps time.Duration, again byte, before []byte) []byte {
	subscription := make([]byte, 48) // to the clock (tag 0)
	binary.LittleEndian.PutUint32(subscription[16:], 1)
	binary.LittleEndian.PutUint64(subscription[24:], uint64(sleeps))
	start := []byte{
		0,          // no locals
		0x03, 0x40, // loop
	}
	body := []byte{
		0x41, 0, // the subscription
		0x41, 0x80, 1, // address for events: 128
		0x41, 1, // one subscription
		0x41, 0xC0, 1, // address for their number: 192
		0x10, 0, // poll_oneoff
		0x1A,                    // drop
		0x41, again, 0x0D, 0x00, // br_if
		0x0B, 0x0B,
	}
	return module("poll_oneoff", slices.Concat(start, before, body), slices.Concat(subscription, []byte("sqlINSERT")), before != nil)
}

// jobGuest returns a module that prints a line.
func jobGuest() []byte {
	body := []byte{
		0,       // no locals
		0x41, 1, // stdout
		0x41, 0, // the list of buffers
		0x41, 1, // one buffer
		0x41, 16, // address for the number of bytes
		0x10, 0, // fd_write
		0x1A, // drop
		0x0B,
	}
	return module("fd_write", body, []byte("\x08\x00\x00\x00\x04\x00\x00\x00ran\n"), false)
}

// module returns a command that imports one function with four parameters, with data at address 0.
// A process also imports sql_run and process_open.
func module(imported string, body, data []byte, isProcess bool) []byte {
	section := func(id byte, content ...byte) []byte { return append([]byte{id, byte(len(content))}, content...) }
	name := func(s string) []byte { return append([]byte{byte(len(s))}, s...) }
	const i32, i64 = 0x7F, 0x7E
	count, imports := byte(1), slices.Concat(name("wasi_snapshot_preview1"), name(imported), []byte{0, 0})
	if isProcess {
		count, imports = 3, slices.Concat(imports, name("wasmatrix"), name("sql_run"), []byte{0, 2},
			name("wasmatrix"), name("process_open"), []byte{0, 3})
	}
	return slices.Concat(
		[]byte("\x00asm\x01\x00\x00\x00"),
		section(1, slices.Concat([]byte{4, 0x60, 4, i32, i32, i32, i32, 1, i32, 0x60, 0, 0, 0x60, 13}, slices.Repeat([]byte{i32}, 12),
			[]byte{i64, 1, i32, 0x60, 2, i32, i32, 1, i32})...),
		section(2, append([]byte{count}, imports...)...),
		section(3, 1, 1),
		section(5, 1, 0, 1),
		section(7, slices.Concat([]byte{2}, name("memory"), []byte{2, 0}, name("_start"), []byte{0, count})...),
		section(10, slices.Concat([]byte{1, byte(len(body))}, body)...),
		section(11, slices.Concat([]byte{1, 0, 0x41, 0, 0x0B, byte(len(data))}, data)...),
	)
}

// storeGuest creates a module store with the guest, and returns its hash.
func storeGuest(dir string) (*modulestore.Store, string, error) {
	store, err := modulestore.Open(dir)
	if err != nil {
		return nil, "", err
	}
	hash, err := storeModule(store, guest())
	return store, hash, err
}

func storeModule(store *modulestore.Store, code []byte) (string, error) {
	sum := sha256.Sum256(code)
	hash, err := modulestore.ParseHash("sha256:" + hex.EncodeToString(sum[:]))
	if err != nil {
		return "", err
	}
	in, err := store.Receive(hash, int64(len(code)))
	if err != nil {
		return "", err
	}
	if _, err := in.Write(code); err != nil {
		return "", fmt.Errorf("store the guest: %w", err)
	}
	return string(hash), in.Commit()
}
