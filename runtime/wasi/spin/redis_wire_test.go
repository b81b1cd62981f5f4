package spin

import (
	"bufio"
	"bytes"
	"testing"
)

// Guests choose the server, so a reply may be anything. It must never take more memory than it was
// charged for.
func FuzzReadReply(f *testing.F) {
	for _, reply := range []string{
		"+OK\r\n", "*3\r\n:-7\r\n*1\r\n$2\r\nab\r\n$-1\r\n", "*2\r\n-ERR no\r\n*-1\r\n", "$9223372036854775807\r\n",
		"*9223372036854775807\r\n*9223372036854775807\r\n:1\r\n", "\n", "%1\r\n",
	} {
		f.Add([]byte(reply))
	}
	f.Fuzz(func(t *testing.T, reply []byte) {
		const room = 1 << 16
		memory := &share{of: &held{maxHeld - room}}
		values, _ := readReply(bufio.NewReader(bytes.NewReader(reply)), memory) // most are invalid
		size := 0
		for _, v := range values {
			size += itemBytes + len(v.bytes)
		}
		if size > memory.bytes || memory.bytes > room {
			t.Errorf("the values take %d bytes, and were charged %d of %d", size, memory.bytes, room)
		}
	})
}
