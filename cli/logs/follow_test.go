package logs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lineAt returns a line that was written a number of seconds after the first ones.
func lineAt(seq uint64, second int64) *pb.LogEntry {
	return &pb.LogEntry{Seq: seq, Time: timestamppb.New(time.Unix(1000+second, 0))}
}

// A guest writes while streams break and reopen, and the instance moves or its node restarts. Each
// line must be shown at most once and in order, and lost ones be reported.
func TestLinesAreShownOnceThroughReconnects(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var (
			l               lines
			life            = place{node: "a", generation: 1}
			written, oldest uint64 // in this life
			shown           uint64
			began           int64 // when this life began
			restarted       bool
		)
		oldest = 1
		for range rapid.IntRange(1, 10).Draw(t, "streams") {
			switch rapid.IntRange(0, 5).Draw(t, "what happens") {
			case 0:
				life = place{node: fmt.Sprint(life.generation), generation: life.generation + 1}
				began, written, oldest, shown, restarted = began+int64(written), 0, 1, 0, false
			case 1:
				restarted = restarted || shown > 0
				began, written, oldest, shown = began+int64(written), 0, 1, 0
			}
			written += rapid.Uint64Max(20).Draw(t, "written")
			oldest = max(oldest, rapid.Uint64Range(1, min(written+1, max(shown, 1))).Draw(t, "oldest kept"))
			l.open(life)
			end := rapid.Uint64Range(oldest-1, written).Draw(t, "stream broke after")
			for seq := oldest; seq <= end; seq++ {
				fresh, lost := l.next(lineAt(seq, began+int64(seq)))
				if fresh != (seq > shown) {
					t.Fatalf("after line %d, next reports line %d as new: %v", shown, seq, fresh)
				}
				if (lost != "") != restarted {
					t.Fatalf("line %d after line %d: %q", seq, shown, lost)
				}
				shown, restarted = max(shown, seq), false
			}
			if fresh, lost := l.next(lineAt(0, 0)); !fresh || lost != "" {
				t.Fatalf("an entry of the agent is new: %v, %q", fresh, lost)
			}
		}
	})
}

func TestLinesAreNumberedAnewAfterAMove(t *testing.T) {
	var l lines
	l.open(place{"a", 1})
	for seq := uint64(1); seq <= 5; seq++ {
		l.next(lineAt(seq, 0))
	}
	l.open(place{"b", 2})
	if fresh, lost := l.next(lineAt(1, 0)); !fresh || lost != "" {
		t.Errorf("line 1 from the new node is new: %v, %q", fresh, lost)
	}
}

func TestOverwrittenLinesAreReportedOnce(t *testing.T) {
	var l lines
	l.open(place{"a", 1})
	l.next(lineAt(3, 0)) // --tail may start at any line
	l.open(place{"a", 1})
	if fresh, lost := l.next(lineAt(10, 1)); !fresh || !strings.HasPrefix(lost, "6 lines") {
		t.Errorf("line 10 after line 3 is new: %v, %q", fresh, lost)
	}
	if _, lost := l.next(lineAt(20, 2)); lost != "" { // the agent reports these itself
		t.Errorf("lines missing within a stream are reported twice: %s", lost)
	}
}
