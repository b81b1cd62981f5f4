package view

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestUncheckedAppsAreUnknownAndShareOneNote(t *testing.T) {
	apps, rows := []api.App{api.FromApp(&pb.App{Name: "a"}), api.FromApp(&pb.App{Name: "b"})}, make([][]string, 2)
	WithSafetyColumns(apps, nil, rows)
	want := []string{"SURVIVES, HISTORY, BACKUP of a, b: the leader hasn't checked that"}
	if notes := SafetyNotes(apps); !slices.Equal(notes, want) || !slices.Equal(rows[1], []string{"unknown", "unknown", "unknown"}) {
		t.Errorf("got %q and %q", rows, notes)
	}
}
