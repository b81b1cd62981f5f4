package runtime

import (
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Other writers wait for a transaction, so its statements go before the guest's other work. A guest
// that asks for the result of a quick statement waits for it, instead of switching goroutines.

const (
	// quickCall is the longest that a connection's last statement may have taken.
	quickCall = 200 * time.Microsecond
	// quickWait is how long the guest waits if the next one turns out to be slow.
	quickWait = time.Millisecond
)

// seemsQuick reports whether a call that hasn't begun is such a statement.
func (c *call) seemsQuick() bool {
	if !c.on.quick || c.name != "sql_run" {
		return false
	}
	const textAt, textSize, firstBytes = 5, 6, 16
	text, _ := c.on.memory.Read(uint32(c.on.args[textAt]), uint32(min(c.on.args[textSize], firstBytes)))
	word, _ := capability.Keyword(string(text))
	return word != "COMMIT" && word != "END"
}

// doneSoon waits once for a quick statement, and reports whether the call is done.
func (c *call) doneSoon() bool {
	if c.news == nil || !c.on.quick {
		return false
	}
	c.on.quick = false
	c.awaited.Store(true)
	limit := time.NewTimer(quickWait)
	defer limit.Stop()
	select {
	case <-c.news:
	case <-limit.C:
	}
	c.awaited.Store(false)
	return c.done.Load()
}
