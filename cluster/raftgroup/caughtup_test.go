package raftgroup

import (
	"context"
	"testing"
	"time"
)

func TestCopyIsCaughtUpOnlyWithAllAcknowledgedCommands(t *testing.T) {
	t.Parallel()
	b := newNode(t, "b")
	_, s := lead(t, b)
	write := s.Raft.Apply(nil, 0)
	must(t, write.Error())
	eventually(t, func() error {
		_, err := b.CaughtUp(t.Context(), (*indexState).applied)
		return err
	})
	for name, n := range map[string]testNode{"a state that lacks the command": b, "a node without a copy": newNode(t, "c")} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		if _, err := n.CaughtUp(ctx, func(*indexState) uint64 { return write.Index() - 1 }); err == nil {
			t.Errorf("%s is caught up", name)
		}
		cancel()
	}
}

func TestWriteIsSkippedIfAViewHasBegunSinceItsMark(t *testing.T) {
	t.Parallel()
	a, s := lead(t)
	mark, written := s.MarkViews(), false
	s.BeforeViews(mark, func() { written = true })
	if !written {
		t.Error("a write is skipped without a view")
	}
	_, err := a.CaughtUp(t.Context(), (*indexState).applied)
	must(t, err)
	s.BeforeViews(mark, func() { t.Error("a write follows a view") })
}

func TestViewDoesNotOvertakeAWriteThatMustPrecedeIt(t *testing.T) {
	t.Parallel()
	a, s := elect(t)
	a.makeReady(t.Context(), s)
	must(t, a.Confirm(t.Context(), s))
	a.kind.Lease = time.Hour // so only the write makes a view wait
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	var during error
	s.BeforeViews(s.MarkViews(), func() { _, during = a.committed(impatient, s) })
	if _, after := a.committed(impatient, s); during == nil || after != nil {
		t.Errorf("a view gives %v during the write, and %v after it", during, after)
	}
}
