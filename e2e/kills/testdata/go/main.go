// This server performs one operation for each line of a request, and answers with one line for
// each. Paths are relative to the variable ROOT. Files stay open in slots between requests.
//
//	open SLOT MODE PATH            MODE is r+, w (truncate), x (exclusive), c (create) or a (append)
//	write SLOT SIZE BYTE           writes one byte many times
//	pwrite SLOT SIZE BYTE OFFSET   does so at an offset
//	cut SLOT SIZE                  sets the size
//	sync SLOT, close SLOT
//	mkdir PATH, rmdir PATH, unlink PATH, rename PATH PATH, link PATH PATH, symlink TARGET PATH
//	utimes PATH SECONDS            sets the time of modification
//	read PATH                      answers with a checksum
//	stat PATH                      describes a file, and doesn't follow a link
//	list PATH                      answers with the names
//	fill PATH COUNT                creates a directory with so many files
//	rewrite PATH                   replaces each file while it lists them, and answers with their number
//	clear PATH                     does the same, but deletes them
package main

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// mostVisits ends a listing that meets its files again and again.
const mostVisits = 2000

var slots [4]*os.File

var modes = map[string]int{
	"r+": os.O_RDWR, "w": os.O_RDWR | os.O_CREATE | os.O_TRUNC, "x": os.O_RDWR | os.O_CREATE | os.O_EXCL,
	"c": os.O_RDWR | os.O_CREATE, "a": os.O_WRONLY | os.O_CREATE | os.O_APPEND,
}

func main() {
	log.Fatal(http.ListenAndServe(net.JoinHostPort(os.Getenv("HOST"), os.Getenv("PORT")), http.HandlerFunc(serve)))
}

func serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(err)
	}
	for line := range strings.Lines(string(body)) {
		result, err := perform(strings.Fields(line))
		if errno := syscall.Errno(0); errors.As(err, &errno) {
			result = errno
		} else if err != nil {
			result = err
		}
		fmt.Fprintln(w, result)
	}
}

func perform(words []string) (any, error) {
	path := func(n int) string { return os.Getenv("ROOT") + "/" + words[n] }
	number := func(n int) int {
		value, _ := strconv.Atoi(words[n])
		return value
	}
	switch words[0] {
	case "open":
		f, err := os.OpenFile(path(3), modes[words[2]], 0o600)
		if err == nil {
			slots[number(1)].Close()
			slots[number(1)] = f
		}
		return "ok", err
	case "write":
		return slots[number(1)].Write(bytes.Repeat([]byte{byte(number(3))}, number(2)))
	case "pwrite":
		return slots[number(1)].WriteAt(bytes.Repeat([]byte{byte(number(3))}, number(2)), int64(number(4)))
	case "cut":
		return "ok", slots[number(1)].Truncate(int64(number(2)))
	case "sync":
		return "ok", slots[number(1)].Sync()
	case "close":
		f := slots[number(1)]
		slots[number(1)] = nil
		return "ok", f.Close()
	case "mkdir":
		return "ok", os.Mkdir(path(1), 0o700)
	case "rmdir":
		return "ok", syscall.Rmdir(path(1))
	case "unlink":
		return "ok", syscall.Unlink(path(1))
	case "rename":
		return "ok", syscall.Rename(path(1), path(2))
	case "link":
		return "ok", os.Link(path(1), path(2))
	case "symlink":
		return "ok", os.Symlink(words[1], path(2))
	case "utimes":
		return "ok", os.Chtimes(path(1), time.Unix(int64(number(2)), 0), time.Unix(int64(number(2)), 0))
	case "read":
		return checksum(path(1))
	case "stat":
		return describe(path(1))
	case "list":
		var names []string
		_, err := visit(path(1), func(name string) error {
			names = append(names, name)
			return nil
		})
		return strings.Join(names, " "), err
	case "fill":
		err := os.MkdirAll(path(1), 0o700)
		for n := 0; n < number(2) && err == nil; n++ {
			err = os.WriteFile(fmt.Sprint(path(1), "/", n), []byte("."), 0o600)
		}
		return "ok", err
	case "rewrite":
		return visit(path(1), func(name string) error {
			content, err := os.ReadFile(path(1) + "/" + name)
			next := path(1) + ".next"
			return errors.Join(err, os.WriteFile(next, append(content, '.'), 0o600), os.Rename(next, path(1)+"/"+name))
		})
	case "clear":
		return visit(path(1), func(name string) error { return syscall.Unlink(path(1) + "/" + name) })
	}
	panic(words[0])
}

func checksum(path string) (uint32, error) {
	content, err := os.ReadFile(path)
	return crc32.ChecksumIEEE(content), err
}

func describe(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	modified := min(info.ModTime().Unix(), 1_500_000_000) // later times are from the clock
	switch {
	case info.IsDir():
		return fmt.Sprint("directory ", modified), nil
	case info.Mode().IsRegular():
		sum, err := checksum(path)
		return fmt.Sprint("file ", modified, info.Sys().(*syscall.Stat_t).Nlink, info.Size(), sum), err
	}
	target, err := os.Readlink(path)
	return "link " + target, err
}

// visit lists a directory name by name.
func visit(path string, do func(name string) error) (visits int, _ error) {
	dir, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	for ; visits < mostVisits; visits++ {
		names, err := dir.Readdirnames(1)
		if err == io.EOF {
			break
		}
		if err == nil {
			err = do(names[0])
		}
		if err != nil {
			return 0, err
		}
	}
	return visits, nil
}
