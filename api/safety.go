package api

import (
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The states of an [Answer].
const (
	Yes       = "yes"
	No        = "no"
	OK        = "ok"
	Partial   = "partial"
	Failing   = "failing"
	None      = "none"
	Stateless = "stateless"
	Unneeded  = "unneeded"
	Unknown   = "unknown"
)

// Safety says how well an app is protected.
type Safety struct {
	// Whether it would survive the loss of any one host: "yes", "no" or "unknown".
	Survives Answer `json:"survives"`
	// How far back it can be restored: "ok", "partial", "none", "stateless" or "unknown".
	History Answer `json:"history"`
	// How old its backup is: "ok", "partial", "failing", "none", "unneeded" or "unknown".
	Backup Answer `json:"backup"`
}

// Answer is one part of [Safety].
type Answer struct {
	State string `json:"state"`
	// Set with the state "unknown" while the cluster prepares what a good answer needs.
	Pending bool `json:"pending"`
	// Why, for people. It may be empty if all is well.
	Reason string `json:"reason"`
	// The earliest time of the history, or the time up to which the backup is complete, and how long
	// ago that is. Without such a time, they are null and 0.
	Time       *time.Time `json:"time"`
	AgeSeconds float64    `json:"age_seconds"`
}

func fromSafety(s *pb.AppSafety) Safety {
	convert := func(a *pb.SafetyAnswer) Answer {
		if a == nil {
			return Answer{State: Unknown, Reason: "the leader hasn't checked that"}
		}
		return Answer{a.GetState(), a.GetPending(), a.GetReason(), timeOf(a.GetTime()), a.GetAgeSeconds()}
	}
	return Safety{convert(s.GetSurvives()), convert(s.GetHistory()), convert(s.GetBackup())}
}

// Fine reports whether the answer needs no attention.
func (a Answer) Fine() bool {
	return a.State == Yes || a.State == OK || a.State == Stateless || a.State == Unneeded
}

// Text returns the answer in a word or two, with the age in a given format.
func (a Answer) Text(format func(time.Duration) string) string {
	if a.Pending {
		return "not yet"
	}
	if a.Time == nil {
		return a.State
	}
	age := format(time.Duration(a.AgeSeconds * float64(time.Second)))
	if a.State == OK {
		return age
	}
	return age + " (" + a.State + ")"
}
