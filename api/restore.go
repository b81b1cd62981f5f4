package api

import (
	"fmt"
	"time"
)

// FoldRestores returns releases as people see them. The pause and the resume of a restore become
// one entry, with the cause "restore" and the later number.
func FoldRestores(releases []Release) (all []Release) {
	later := "" // the cause of the release after r
	for n, r := range releases {
		resumed := later == "resume"
		later = r.Cause
		switch {
		case (r.Cause == "pause" || r.Cause == "resume" && r.State == "failed") && resumed:
			all[len(all)-1].StartedAt = r.StartedAt
			continue
		case r.Cause == "pause" && r.State == "succeeded" && n == 0:
			r.State, r.EndedAt = "running", nil
		case r.Cause == "pause" && r.State == "succeeded":
			r.State, r.Error = "failed", "it was interrupted"
		case r.RestoreError != "" && r.State == "succeeded":
			r.State, r.Error = "failed", "it was undone: "+r.RestoreError
		}
		if r.Cause == "pause" || r.Cause == "resume" {
			r.Cause, r.Changes = "restore", nil
		}
		all = append(all, r)
	}
	return all
}

// RestoreSummary says what an entry with the cause "restore" has returned to.
func (r Release) RestoreSummary() string {
	summary := "restore"
	if r.RestoredTo != nil {
		summary += " to " + r.RestoredTo.UTC().Format(time.RFC3339)
	}
	if r.WithRelease {
		summary += fmt.Sprint(", with release ", r.RollbackTo)
	}
	return summary
}
