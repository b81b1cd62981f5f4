package spool

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// fill returns a result with so many parts of a size, or as many as fit.
func fill(t *testing.T, s *Store, app string, parts, size int) (r *capability.Result, err error) {
	t.Helper()
	r = &capability.Result{Rest: s.For(&capability.Statement{InParts: true}, app, 12<<20)}
	t.Cleanup(r.DropRows)
	for n := 0; n < parts && err == nil; n++ {
		err = r.AddPart(bytes.Repeat([]byte{byte(n)}, size))
	}
	return r, err
}

func TestPartsReturnInOrderAndLeaveNothing(t *testing.T) {
	s := &Store{Dir: t.TempDir(), Memory: ram.New(1 << 30)}
	for _, size := range []int{1, 4096, 300_001} {
		r, _ := fill(t, s, "a", 10, size)
		for n := 1; n < 10; n++ {
			if part, more, err := r.Rest.Next(); !bytes.Equal(part, bytes.Repeat([]byte{byte(n)}, size)) || more != (n < 9) {
				t.Fatalf("part %d of size %d: %d bytes, %t, %v", n, size, len(part), more, err)
			}
		}
	}
	if len(s.apps)+len(s.Memory.Usage()) > 0 {
		t.Errorf("%v and %v are left", s.apps, s.Memory.Usage())
	}
}

func TestFullDiskAllowsWhatFitsIntoMemory(t *testing.T) {
	s := &Store{Dir: t.TempDir(), Room: func(int64) error { return errors.New("the disk is full") }}
	r, err := fill(t, s, "a", 5, capability.MaxRows/4)
	if len(r.Rows) != capability.MaxRows || err == nil || !strings.Contains(err.Error(), "disk is full") || len(s.apps) > 0 {
		t.Errorf("%d bytes are in memory, with the error %v and the usage %v", len(r.Rows), err, s.apps)
	}
}

func TestLimitsApplyToEachApp(t *testing.T) {
	s := &Store{Dir: t.TempDir()}
	if _, err := fill(t, s, "large", 40, 1<<20); err == nil || !strings.Contains(err.Error(), "36 MiB") {
		t.Errorf("the error is %v", err)
	}
	for n := range maxOpen + 1 {
		if r, err := fill(t, s, "many", 2, 1); err != nil || r.Rest.Empty() != (n == maxOpen) {
			t.Fatalf("result %d has %d bytes in memory: %v", n, len(r.Rows), err)
		}
	}
}

func TestAbandonedRowsExpireWithAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{}
		r, _ := fill(t, s, "a", 10, 1)
		for range 3 {
			time.Sleep(unreadFor - time.Second)
			if _, _, err := r.Rest.Next(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(unreadFor + time.Second)
		if _, _, err := r.Rest.Next(); err == nil || r.Rest.Empty() || len(s.apps) > 0 {
			t.Errorf("the error is %v, and the usage %v", err, s.apps)
		}
	})
}
