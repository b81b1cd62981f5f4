package restorer

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// RowsToUndo returns about how many bytes a change of databases adds to the history, and how many
// the history can undo. Both are 0 if the leader of the databases doesn't say.
func RowsToUndo(all []*pb.DatabaseComparison) (changed, undoable uint64) {
	for _, d := range all {
		undoable = max(undoable, d.GetUndoableBytes())
		if now, then := d.GetNow().GetSizeBytes(), d.GetThen().GetSizeBytes(); d.GetChanged() {
			changed += max(d.GetChangedBytes(), max(now, then)-min(now, then))
		}
	}
	if undoable == 0 {
		return 0, 0
	}
	return changed, undoable
}
