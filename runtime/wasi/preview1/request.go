package preview1

import (
	"encoding/binary"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// A process asks for what WASI lacks with further kinds of advice.
const (
	requestExtensions = 256 + iota
	requestMode
	requestSpace
	requestRestart
	requestMemory
	requestMap
	requestUnmap
)

// maxRequest limits the buffer of a request, in bytes.
const maxRequest = 1 << 20

// request implements fd_advise for these kinds. Its offset and size are those of a buffer.
func request(c *call) error {
	d, err := c.get(c.number(0))
	switch {
	case err != nil:
		return err
	case d.file == nil:
		return errInvalid
	case c.args[2] > maxRequest:
		return errListTooLong
	}
	switch b, err := c.bytes(c.number(1), c.number(2)); {
	case err != nil:
		return err
	case c.number(3) == requestExtensions:
		c.Files.UseLinuxPaths()
		return nil
	case c.number(3) == requestMode && len(b) >= 4:
		return d.file.SetMode(string(b[4:]), files.ModeOf(binary.LittleEndian.Uint32(b)))
	case c.number(3) == requestSpace && len(b) >= 32:
		s, err := d.file.Space(string(b[32:]))
		for n, value := range [...]int64{s.Bytes, s.FreeBytes, s.Names, s.FreeNames} {
			binary.LittleEndian.PutUint64(b[8*n:], uint64(value))
		}
		return err
	case c.number(3) == requestRestart && len(b) >= 4 && c.Restart != nil:
		return c.restart(binary.LittleEndian.Uint32(b), string(b[4:]))
	case c.number(3) == requestMemory && len(b) >= 8:
		binary.LittleEndian.PutUint64(b, c.MemoryLimit)
		return nil
	case c.number(3) == requestMap && len(b) >= 1:
		excludes, err := d.file.Map()
		if excludes {
			b[0] = 1
		}
		return err
	case c.number(3) == requestUnmap:
		c.Files.Unmap()
		return nil
	}
	return errInvalid
}

// LockSize is the size of a lock in bytes: its first byte, the one after its last, its kind and its
// scope.
const LockSize = 18

// Lock sets a lock on the file of a descriptor, or else overwrites it with one that is in its way.
// It returns an error code. The caller must have locked the files.
func (g *Guest) Lock(descriptor uint32, sets bool, b []byte) uint16 {
	d, err := g.peek(descriptor)
	l := files.Lock{
		From: int64(binary.LittleEndian.Uint64(b)), To: int64(binary.LittleEndian.Uint64(b[8:])),
		Kind: files.LockKind(b[16]), Scope: files.LockScope(b[17]),
	}
	switch {
	case err != nil || d.file == nil:
		return uint16(errBadDescriptor)
	case l.From < 0 || l.To < l.From || l.Kind > files.NoLock || l.Scope > files.OfFlock:
		return uint16(errInvalid)
	case sets:
		return uint16(codeOf(d.file.SetLock(l)))
	}
	l = d.file.Conflict(l)
	binary.LittleEndian.PutUint64(b, uint64(l.From))
	binary.LittleEndian.PutUint64(b[8:], uint64(l.To))
	b[16], b[17] = byte(l.Kind), byte(l.Scope)
	return 0
}

// restart takes the arguments and then the variables, each of which ends with a zero byte.
func (c *call) restart(arguments uint32, texts string) error {
	const maxTexts = 4096
	switch count := strings.Count(texts, "\x00"); {
	case count > maxTexts:
		return errListTooLong
	case arguments == 0 || arguments > uint32(count):
		return errInvalid
	}
	all, env := strings.Split(texts, "\x00"), map[string]string{}
	for _, variable := range all[arguments:] {
		if name, value, ok := strings.Cut(variable, "="); ok {
			env[name] = value
		}
	}
	c.Restart(all[:arguments], env)
	return nil
}
