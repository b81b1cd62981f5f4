package replica

import (
	"testing"
)

func TestSlowStatementsBelongToTheirTerm(t *testing.T) {
	t.Parallel()
	var l slowLog
	l.add(2, key{"sql", "now"}, SlowStatement{})
	l.add(1, key{"sql", "late"}, SlowStatement{})
	if len(l.all(2)) != 1 || len(l.all(3)) != 0 {
		t.Errorf("term 2 has %v, and term 3 has %v", l.all(2), l.all(3))
	}
}
