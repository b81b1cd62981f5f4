package api

import (
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Problem is something that people should look after.
type Problem struct {
	// Together they identify the problem while it lasts.
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	// "critical", "warning", or "note" for what needs no action.
	Level string `json:"level"`
	// What is wrong, and what to do.
	Text string `json:"text"`
	App  string `json:"app"`
	// The path of the status page that says more; may be empty.
	Link  string     `json:"link"`
	Since *time.Time `json:"since"`
	// The kind and the subject of the problem that has caused it, with a space between them.
	Cause string `json:"cause,omitempty"`
}

// Cause is a problem with those that follow from it.
type Cause struct {
	Problem

	Consequences []Problem
}

// ByCause groups problems. One whose cause is not in the list stands by itself.
func ByCause(problems []Problem) (all []Cause) {
	key := func(p Problem) string { return p.Kind + " " + p.Subject }
	for _, p := range problems {
		if slices.ContainsFunc(problems, func(cause Problem) bool { return key(cause) == p.Cause }) {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(problems), func(other Problem) bool { return other.Cause != key(p) })
		all = append(all, Cause{p, others})
	}
	return all
}

// FromProblems converts problems. The result is never nil.
func FromProblems(problems []*pb.Problem) []Problem {
	all := make([]Problem, 0, len(problems))
	for _, p := range problems {
		all = append(all, Problem{
			p.GetKind(), p.GetSubject(), p.GetLevel(), p.GetText(), p.GetApp(), p.GetLink(), timeOf(p.GetSince()), p.GetCause(),
		})
	}
	return all
}

// Alert is a receiver of messages about problems.
type Alert struct {
	Name   string `json:"name"`
	Format string `json:"format"`
	// Only its scheme and host.
	URL string `json:"url"`
	// Why the last message has failed.
	Error string `json:"error"`
	// The status page in its links; empty for that of the node that sends.
	Page string `json:"page"`
}

// FromAlerts converts receivers. The result is never nil.
func FromAlerts(alerts ...*pb.Alert) []Alert {
	all := make([]Alert, 0, len(alerts))
	for _, a := range alerts {
		all = append(all, Alert{a.GetName(), a.GetFormat(), a.GetUrl(), a.GetError(), a.GetPage()})
	}
	return all
}
