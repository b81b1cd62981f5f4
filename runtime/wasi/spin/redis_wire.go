package spin

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strconv"
)

// This is version 2 of Redis's protocol. The library that the kv provider uses allocates whatever a
// server announces, and here guests choose the server.

// redisKind is a case of Spin's type redis-result.
type redisKind int

const (
	redisNil redisKind = iota
	redisStatus
	redisInteger
	redisBinary
)

// redisValue is a value in a reply.
type redisValue struct {
	kind   redisKind
	number int64
	bytes  []byte
}

// redisError is an error in a complete reply, such as "ERR unknown command".
type redisError string

func (e redisError) Error() string { return string(e) }

func writeCommand(to *bufio.Writer, words [][]byte) error {
	// Flush returns the first error of the writes.
	_, _ = fmt.Fprintf(to, "*%d\r\n", len(words))
	for _, word := range words {
		_, _ = fmt.Fprintf(to, "$%d\r\n", len(word))
		_, _ = to.Write(word)
		_, _ = to.WriteString("\r\n")
	}
	return to.Flush()
}

// readReply reads one reply. As in Spin, nested arrays become one list.
func readReply(from *bufio.Reader, memory *share) (values []redisValue, err error) {
	var refusal error
	for left := 1; left > 0; left-- {
		line, err := from.ReadSlice('\n')
		if err != nil {
			return nil, fmt.Errorf("read a reply: %w", err)
		}
		if err := memory.take(len(line)); err != nil {
			return nil, err
		}
		form, text := line[0], bytes.TrimSuffix(line[1:], []byte("\r\n"))
		number, notNumber := strconv.ParseInt(string(text), 10, 64)
		size := int(min(max(number, -1), maxHeld)) // no reply of that size fits
		switch {
		case form == '+':
			values = append(values, redisValue{kind: redisStatus, bytes: bytes.Clone(text)})
		case form == '-':
			refusal = cmp.Or(refusal, error(redisError(text)))
		case notNumber != nil, form != ':' && form != '$' && form != '*', left > maxHeld:
			return nil, fmt.Errorf("the server has sent %.40q, which is not a reply in version 2 of Redis's protocol", line)
		case form == ':':
			values = append(values, redisValue{kind: redisInteger, number: number})
		case size < 0:
			values = append(values, redisValue{kind: redisNil})
		case form == '*':
			left += size
		default:
			if err := memory.take(size); err != nil {
				return nil, err
			}
			withEnd := make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(from, withEnd); err != nil {
				return nil, fmt.Errorf("read a reply: %w", err)
			}
			values = append(values, redisValue{kind: redisBinary, bytes: withEnd[:size]})
		}
	}
	return values, refusal
}
