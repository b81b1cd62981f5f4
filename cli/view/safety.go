package view

import (
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// mostApps limits the apps that a note names.
const mostApps = 5

// safetyHeadings name the results of [answersOf].
var safetyHeadings = []string{"SURVIVES", "HISTORY", "BACKUP"}

func answersOf(s api.Safety) []api.Answer { return []api.Answer{s.Survives, s.History, s.Backup} }

// WithSafetyColumns appends the safety of each app to its row, and returns all columns.
func WithSafetyColumns(apps []api.App, columns []output.Column, rows [][]string) []output.Column {
	for n, app := range apps {
		for _, a := range answersOf(app.Safety) {
			rows[n] = append(rows[n], a.Text(output.Lasted))
		}
	}
	for _, heading := range safetyHeadings {
		columns = append(columns, output.Column{Heading: heading, Spare: 1})
	}
	return columns
}

// SafetyNotes explains the answers that need attention. Apps and columns with the same reason share
// a note.
func SafetyNotes(apps []api.App) (notes []string) {
	type note struct{ columns, reason string }
	var order []note
	names := map[note][]string{}
	for _, app := range apps {
		answers := answersOf(app.Safety)
		for n, a := range answers {
			if a.Reason == "" || a.Fine() && a.State != api.OK {
				continue
			}
			columns := safetyHeadings[n]
			for later := n + 1; later < len(answers); later++ {
				if answers[later].Reason == a.Reason {
					columns, answers[later].Reason = columns+", "+safetyHeadings[later], ""
				}
			}
			key := note{columns, a.Reason}
			if names[key] == nil {
				order = append(order, key)
			}
			names[key] = append(names[key], app.Name)
		}
	}
	for _, key := range order {
		some := names[key]
		if len(some) > mostApps {
			some = append(some[:mostApps], fmt.Sprintf("%d more", len(some)-mostApps))
		}
		notes = append(notes, fmt.Sprintf("%s of %s: %s", key.columns, strings.Join(some, ", "), key.reason))
	}
	return notes
}

// SafetyFields returns the safety of one app, with all reasons.
func SafetyFields(s api.Safety) (all []output.Field) {
	for n, a := range answersOf(s) {
		value := strings.TrimSuffix(a.Text(output.Lasted)+": "+a.Reason, ": ")
		all = append(all, output.Field{Name: strings.ToLower(safetyHeadings[n]), Value: value})
	}
	return all
}
