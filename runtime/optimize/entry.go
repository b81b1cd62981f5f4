package optimize

import "slices"

// skipTable is the pass [Entry]. A function of Go begins with a table, whose index is the first
// parameter. That is 0 unless a goroutine resumes, and a test for 0 is faster than a table.
func (f *Function) skipTable() bool {
	at := slices.IndexFunc(f.Code, Instruction.opens)
	if at < 0 || f.Params == 0 {
		return false
	}
	blocks, ok := f.tableAfter(at)
	if at += blocks; !ok || f.Code[at].Index != 0 {
		return false
	}
	first := f.Tables[f.Code[at+1].Index][0]
	if first >= uint32(blocks) {
		return false
	}
	f.Code = slices.Insert(f.Code, at, added(opLocalGet, 0), added(opI32Eqz, 0), added(opBrIf, first))
	return true
}
