package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/errtext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// LogRecord is a line of output, a request, a run or a slow statement, as a node has stored it.
type LogRecord struct {
	InstanceID string `json:"instance_id"`
	Name       string `json:"name"`
	// Its stream may also be "request", "timing", "run" or "statement".
	LogEntry

	Node            string    `json:"node,omitempty"`
	Level           string    `json:"level,omitempty"`
	Release         uint32    `json:"release,omitempty"`
	Status          uint32    `json:"status,omitempty"`
	DurationSeconds *float64  `json:"duration_seconds,omitempty"`
	Error           string    `json:"error,omitempty"`
	Steps           []LogStep `json:"steps,omitempty"`
	// The steps are those of all requests that a process had in that time.
	Shared bool `json:"shared,omitempty"`
}

// LogStep is a part of the time of a request or a run.
type LogStep struct {
	// "computing", "waiting", or the type of a capability.
	Type            string  `json:"type"`
	Text            string  `json:"text"`
	Calls           uint32  `json:"calls"`
	Failed          uint32  `json:"failed"`
	DurationSeconds float64 `json:"duration_seconds"`
}

// EntryOf returns what a record has in common with a line of output.
func EntryOf(r *pb.LogRecord) *pb.LogEntry {
	stream := word(r.GetKind().String(), "LOG_KIND_")
	if stream == "remark" || stream == "gap" {
		stream = "wasmatrix"
	}
	return &pb.LogEntry{
		Time: r.GetTime(), Stream: stream, Line: r.GetText(), Seq: r.GetSeq(), RunDueAt: r.GetRunDueAt(), RequestId: r.GetRequestId(),
	}
}

// FromLogRecord converts a record.
func FromLogRecord(r *pb.LogRecord) LogRecord {
	shape := LogRecord{
		InstanceID: r.GetSource().GetInstanceId(), Name: r.GetSource().GetName(), LogEntry: FromLogEntry(EntryOf(r)),
		Node: r.GetNodeName(), Level: word(r.GetLevel().String(), "LOG_LEVEL_"), Release: r.GetSource().GetRelease(),
		Status: r.GetStatus(), DurationSeconds: seconds(r.GetTook()), Error: r.GetDetail().GetError(),
		Shared: r.GetDetail().GetShared(),
	}
	for _, s := range r.GetDetail().GetSteps() {
		shape.Steps = append(shape.Steps, LogStep{
			s.GetType(), s.GetText(), s.GetCalls(), s.GetFailed(), s.GetTook().AsDuration().Seconds(),
		})
	}
	return shape
}

// Text returns the line of a record for people, with its status and its error, and without colors.
func (r LogRecord) Text() string {
	text := r.Line
	if r.Status != 0 {
		text = fmt.Sprint(r.Status, " ", text)
	}
	if r.Error != "" {
		text += ": " + r.Error
	}
	return string(errtext.Uncolored([]byte(text)))
}

// Count says how often a call was made and has failed, or returns "" for one that has succeeded.
func (s LogStep) Count() string {
	switch {
	case s.Calls > 1 && s.Failed > 0:
		return fmt.Sprintf("%d calls, %d failed", s.Calls, s.Failed)
	case s.Calls > 1:
		return fmt.Sprintf("%d calls", s.Calls)
	case s.Failed > 0:
		return "failed"
	}
	return ""
}

// ErrorGroup counts errors that differ only in numbers and ids.
type ErrorGroup struct {
	ID      string     `json:"id"`
	Count   uint64     `json:"count"`
	FirstAt *time.Time `json:"first_at"`
	// 0 if it is unknown.
	FirstRelease uint32 `json:"first_release"`
	// The latest error and its causes on one line, without stacks.
	Message string `json:"message"`
	// Its line has all lines of the error.
	Latest LogRecord `json:"latest"`
}

// comparedError is how much of an error the record of its request certainly has, in bytes.
const comparedError = 150

// FromErrorGroups converts groups, without the lines that only repeat the error of their request or
// job. The result is never nil.
func FromErrorGroups(groups []*pb.ErrorGroup) []ErrorGroup {
	all := make([]ErrorGroup, 0, len(groups))
	for _, g := range groups {
		latest := FromLogRecord(g.GetLatest())
		message := string(errtext.Summary([]byte(latest.Text())))
		all = append(all, ErrorGroup{
			g.GetId(), g.GetCount(), timeOf(g.GetFirstAt()), g.GetFirstRelease(), message, latest,
		})
	}
	repeats := map[string]bool{}
	for _, line := range all {
		message, id := strings.TrimPrefix(line.Message, "Uncaught "), line.Latest.RequestID
		beginning := message[:min(len(message), comparedError)]
		for n, other := range all {
			if id == "" || other.ID == line.ID || other.Latest.RequestID != id || other.Count != line.Count ||
				!strings.Contains(other.Latest.Error, beginning) {
				continue
			}
			repeats[line.ID] = true
			if before, rest, _ := strings.Cut(other.Message, beginning); strings.HasSuffix(rest, "…") {
				all[n].Message = before + message // the cause is at its end
			}
		}
	}
	return slices.DeleteFunc(all, func(g ErrorGroup) bool { return repeats[g.ID] })
}

// SilentNodes names the nodes whose logs a search lacks, or returns "".
func SilentNodes(found *pb.SearchLogsResponse) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(found.GetSilentNodes())) {
		all = append(all, name+" ("+found.GetSilentNodes()[name]+")")
	}
	return strings.Join(all, ", ")
}
