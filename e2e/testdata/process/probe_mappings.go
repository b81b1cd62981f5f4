package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

func init() {
	same("map-follows-writes", withTwoDescriptors(func(a, b *os.File) string {
		const at = 64 << 10
		must(b.WriteAt([]byte("abc"), at))
		m := must(syscall.Mmap(int(a.Fd()), at, 1<<20, syscall.PROT_READ, syscall.MAP_SHARED))
		log := must(os.OpenFile(a.Name(), os.O_WRONLY|os.O_APPEND, 0))
		defer log.Close()
		after := func(err error) string { return fmt.Sprintf("%q", must(m[:6], err)) }
		return say(after(a.Close()), after(errOf(b.WriteAt([]byte("--A"), at-2))), after(errOf(log.WriteString("de"))),
			must(b.Seek(at+1, 0)), after(errOf(b.WriteString("B"))), after(b.Truncate(at+2)),
			after(syscall.Madvise(m, syscall.MADV_DONTNEED)), after(os.Truncate(put(a.Name(), ""), 2*at)),
			syscall.Munmap(m), syscall.Munmap(m))
	}))
	same("map-private", withTwoDescriptors(func(f, _ *os.File) string {
		const writable = unix.PROT_READ | unix.PROT_WRITE
		must(f.WriteString("file"))
		private := must(unix.Mmap(int(f.Fd()), 0, 4, writable, unix.MAP_PRIVATE))
		memory := must(unix.Mmap(-1, 0, 4, writable, unix.MAP_PRIVATE|unix.MAP_ANON))
		private[0], memory[0] = 'm', 1
		return say(say(string(private)), get(f.Name()), say(memory), unix.Madvise(memory, unix.MADV_DONTNEED), say(memory),
			unix.Munmap(private), unix.Munmap(memory))
	}))
	differs("map-writable", probe{Why: "an error that says so", Here: "PROT_READ only", Log: "PROT_READ only"},
		withTwoDescriptors(func(f, _ *os.File) string {
			return say(errOf(unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED)))
		}))
	differs("map-outgrown", probe{Why: "an error that says so", Here: "raise --memory", Log: "has outgrown the memory"},
		withTwoDescriptors(func(f, _ *os.File) string {
			defer unix.Munmap(must(unix.Mmap(int(f.Fd()), 0, 1<<30, unix.PROT_READ, unix.MAP_SHARED)))
			return say(f.Truncate(200 << 20))
		}))
	differs("map-leaves-room", probe{Why: "an error that says so", Here: "half of its memory"}, func() string {
		m, err := unix.Mmap(-1, 0, 257<<20, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON)
		unix.Munmap(m)
		return say(err)
	})
	differs("map-own-limit", probe{Why: "mappings take nothing of the program's limit", Here: "65 <nil> 64"}, func() string {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
		m := must(unix.Mmap(-1, 0, 1<<20, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON))
		return say(debug.SetMemoryLimit(-1)>>20, unix.Munmap(m), debug.SetMemoryLimit(-1)>>20)
	})
	same("map-bbolt", func() string {
		name := newDir() + "bolt"
		defer os.Remove(name)
		return say(fillBolt(name, 0), fillBolt(name, 10<<30))
	})
}

// fillBolt makes a database grow, and describes its content.
func fillBolt(name string, mapSize int) string {
	store := must(bbolt.Open(name, 0o600, &bbolt.Options{InitialMmapSize: mapSize}))
	defer store.Close()
	for n := range 4 {
		must(0, store.Update(func(tx *bbolt.Tx) error {
			b := must(tx.CreateBucketIfNotExists([]byte("b")))
			return b.Put([]byte{byte(must(b.NextSequence()))}, bytes.Repeat([]byte("v"), 10_000<<n))
		}))
	}
	tx, sum := must(store.Begin(false)), 0
	defer tx.Rollback()
	must(0, tx.Bucket([]byte("b")).ForEach(func(_, v []byte) error { sum += bytes.Count(v, []byte("v")); return nil }))
	return say(sum, <-tx.Check(), errOf(bbolt.Open(name, 0o600, &bbolt.Options{Timeout: time.Millisecond})))
}
