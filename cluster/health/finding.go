package health

import (
	"fmt"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Symptom is what a node has measured.
type Symptom = pb.HealthFinding_Symptom

// The symptoms. A node finds the first two in other nodes, and the last two in itself.
const (
	SlowLink    = pb.HealthFinding_SYMPTOM_SLOW_LINK
	SlowAnswers = pb.HealthFinding_SYMPTOM_SLOW_ANSWERS
	SlowDisk    = pb.HealthFinding_SYMPTOM_SLOW_DISK
	FailingDisk = pb.HealthFinding_SYMPTOM_FAILING_DISK
)

// Finding describes a full bucket. Its figures are those of the moment in which it filled.
type Finding struct {
	NodeID  string
	Symptom Symptom
	// Took is the duration of the late work, and Usual that of the same work on the peers.
	Took, Usual time.Duration
	// Acute is false once the host has been well for some seconds, and is on probation.
	Acute bool
}

// OfDisk reports whether the disk is the cause.
func (f Finding) OfDisk() bool { return f.Symptom == SlowDisk || f.Symptom == FailingDisk }

// String says what was measured, and what to check.
func (f Finding) String() string {
	took, usual := rounded(f.Took), rounded(f.Usual)
	switch f.Symptom {
	case SlowDisk:
		return fmt.Sprintf("its disk needed %s or more to read or write, and the disks of other nodes %s; check the disk", took, usual)
	case FailingDisk:
		return "reads or writes of its disk failed; check the disk"
	case SlowAnswers:
		return fmt.Sprintf("it needed %s or more to answer, and other nodes %s; check its CPU and its network", took, usual)
	case SlowLink:
		return fmt.Sprintf("connections to it needed %s or more, and those to other nodes %s; check its network for loss and delay",
			took, usual)
	default: // a later version may know more symptoms
		return "it is much slower than other nodes; check its host"
	}
}

func rounded(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return max(d.Round(time.Millisecond), time.Millisecond)
}

// found returns the finding of a score, if it has one.
func (s Score) found(f Finding) (Finding, bool) {
	f.Acute = s.acute()
	return f, s.sick()
}
