package cli

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
)

func TestSmallestVoterLimitsTheHistoryOfAMoveToTheDisks(t *testing.T) {
	members := []api.Member{
		{Role: "leader", Disk: &api.Disk{SizeBytes: 2000}}, {Role: "voter", Disk: &api.Disk{SizeBytes: 1000}},
		{Role: "agent", Disk: &api.Disk{SizeBytes: 10}}, {Role: "voter"},
	}
	for deleted, want := range map[int64]int64{-5: 0, 100: 0, 130: 30} {
		if got := beyondDisks(deleted, members); got != want {
			t.Errorf("of %d bytes, %d are lost, want %d", deleted, got, want)
		}
	}
}
