package capability

import (
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// LargeRows is the size in bytes from which the rows of a query need room in the node's memory.
const LargeRows = 1 << 20

// ChargeTo charges the messages that wait for the guest, and refuses rows that don't fit. It must
// precede the first call.
func (s *Session) ChargeTo(budget *ram.Budget) {
	s.memory = budget
	s.inbox.memory = budget.Open(ram.Use{App: s.caller.Database(), For: ram.Messages, Heap: true})
}

// admitRows drops the result of a query if this node has no room for it. The node that ran the
// query doesn't know that, and waiting would keep the rows in memory. A statement that may have
// written must not fail, and in other dialects a SELECT can write.
func (s *Session) admitRows(d Dialect, text string, r *Result) error {
	size := int64(len(r.Rows))
	if size < LargeRows || d != SQLite {
		return nil
	}
	if free, _ := s.memory.Free(ram.Work); size <= free || !sqltext.OnlySelects(text) {
		return nil
	}
	r.DropRows()
	r.Columns, r.Rest = nil, nil
	return Errorf(Exhausted, "%v", s.memory.Open(ram.Use{App: s.caller.Database(), For: ram.Work}).Refuse(size))
}
