package api

import (
	"fmt"
	"slices"
	"testing"
)

func TestRestoreIsOneEntryAmongTheReleases(t *testing.T) {
	var got []string
	for _, r := range FoldRestores([]Release{
		{Number: 7, Cause: "pause", State: "succeeded"},
		{Number: 6, Cause: "resume", State: "succeeded", RestoreError: "the disk is full"},
		{Number: 5, Cause: "pause", State: "succeeded"},
		{Number: 4, Cause: "resume", State: "succeeded"},
		{Number: 3, Cause: "resume", State: "failed"},
		{Number: 2, Cause: "pause", State: "succeeded"},
		{Number: 1, State: "succeeded"},
	}) {
		got = append(got, fmt.Sprint(r.Number, r.Cause, " ", r.Word()))
	}
	if want := []string{"7restore restoring", "6restore failed", "4restore succeeded", "1 succeeded"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
