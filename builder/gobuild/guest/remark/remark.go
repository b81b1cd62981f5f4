package remark

import (
	"fmt"
	"os"
	"sync"
)

var (
	mu   sync.Mutex
	said = map[string]bool{}
)

// Once writes a line, unless it has done so before. In a pool, the node recognizes its beginning,
// and leaves out the repetitions of other guests.
func Once(format string, args ...any) {
	const most = 1000
	text := fmt.Sprintf(format, args...)
	mu.Lock()
	defer mu.Unlock()
	if len(said) == most {
		clear(said)
	}
	if !said[text] {
		said[text] = true
		fmt.Fprintln(os.Stderr, "wasmatrix: note:", text)
	}
}
