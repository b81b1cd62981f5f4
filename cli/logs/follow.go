package logs

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Follower follows the output of one instance, through reconnects and to other nodes. It shows each
// line once.
type Follower struct {
	Client *client.Client
	Ref    string                           // the instance's id or name
	Tail   uint32                           // how many earlier lines to show; 0 for all
	Whole  bool                             // also tell about missing lines before the first one
	Show   func(*pb.LogEntry) error         // is called for each line
	Remark func(format string, args ...any) // tells the user about lines that are missing

	// Last is the record of the ended instance, once Run has returned; nil if it was deleted.
	Last *pb.Instance

	search string // the text that lines must contain; their numbers have gaps then
	begun  bool
	lines  lines
}

// place identifies an instance's life on one node. Its lines are numbered from 1 within it.
type place struct {
	node       string
	generation uint64
}

func placeOf(i *pb.Instance) place { return place{i.GetNodeId(), i.GetGeneration()} }

// lines tracks which lines were shown. Each new stream starts with the oldest line that the node
// keeps, so lines repeat after a reconnect.
type lines struct {
	place    place
	last     uint64    // the last line shown from place; 0 if none
	latest   time.Time // when the latest shown line was written
	reopened bool      // a new stream from the same place has not delivered a new line yet
}

// open starts a new stream of lines from a place.
func (l *lines) open(at place) {
	if at != l.place {
		*l = lines{place: at}
	}
	l.reopened = l.last > 0
}

// next reports whether a line is new, and returns what was lost between two streams, if anything.
// Losses within a stream are reported by the agent, in an entry whose number is 0.
func (l *lines) next(e *pb.LogEntry) (fresh bool, lost string) {
	seq, at := e.GetSeq(), e.GetTime().AsTime()
	switch {
	case seq == 0:
		return true, ""
	case l.reopened && seq <= l.last && at.After(l.latest): // the numbers start again
		lost = "its node has restarted; lines from just before that may be missing"
	case seq <= l.last:
		return false, ""
	case l.reopened && seq > l.last+1:
		lost = fmt.Sprintf("%d lines were overwritten by newer ones while the connection was broken", seq-l.last-1)
	}
	l.last, l.reopened = seq, false
	if at.After(l.latest) {
		l.latest = at
	}
	return true, lost
}

// Run returns nil when the instance has ended and all its output was shown.
func (f *Follower) Run(ctx context.Context) error {
	return f.Client.Follow(ctx, f.once)
}

// once follows the instance on its current node. It returns nil when the instance has ended and all
// its output was shown.
func (f *Follower) once(ctx context.Context) (came bool, err error) {
	i, err := f.lookUp(ctx)
	if err != nil {
		return false, err
	}
	f.Ref = i.GetInstanceId() // a name may stand for another instance later
	f.lines.open(placeOf(i))
	confirmed := !f.lines.reopened
	req := &pb.FollowLogsRequest{Ref: f.Ref, Follow: true, Search: f.search}
	if !f.begun {
		req.Tail = f.Tail
	}
	came, err = readLogs(ctx, f.Client, req, func(e *pb.LogEntry) error {
		if f.Whole && !f.begun && e.GetSeq() > 1 {
			f.Remark("the first %d lines were overwritten by newer ones before they could be shown", e.GetSeq()-1)
		}
		f.begun = true
		if !confirmed {
			if err := f.stillThere(ctx); err != nil {
				return err
			}
			confirmed = true
		}
		fresh, lost := f.lines.next(e)
		if lost != "" && f.search == "" {
			f.Remark("%s", lost)
		}
		if !fresh {
			return nil
		}
		return f.Show(e)
	})
	if err != nil {
		return came, err
	}
	return came, f.ended(ctx)
}

// stillThere returns an error if the instance has moved since the stream was opened. The numbers of
// its lines would then be compared with those from the old node.
func (f *Follower) stillThere(ctx context.Context) error {
	i, err := f.lookUp(ctx)
	if err == nil && placeOf(i) != f.lines.place {
		err = rpc.Errorf(rpc.CommunicationFailure, "instance %s has just moved to node %s", i.GetInstanceId(), i.GetNodeName())
	}
	return err
}

// ended returns nil if the instance will write nothing more, and otherwise a retryable error.
func (f *Follower) ended(ctx context.Context) error {
	i, err := f.lookUp(ctx)
	if rpc.CodeOf(err) == rpc.InstanceNotFound {
		return nil // it has ended, and its record was deleted
	}
	if err != nil {
		return err
	}
	if f.Last = i; live(i) {
		return rpc.Errorf(rpc.CommunicationFailure, "lost the output of instance %s, which is still running", i.GetInstanceId())
	}
	return nil
}

// lookUp returns the current record of the instance. Several attempts fit into --timeout.
func (f *Follower) lookUp(ctx context.Context) (*pb.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, f.Client.Timeout/4)
	defer cancel()
	resp, err := f.Client.Control.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: f.Ref})
	if rpc.CodeOf(err) == rpc.Timeout {
		err = rpc.Errorf(rpc.CommunicationFailure, "%w", err) // another attempt may help
	}
	return resp.GetInstance(), err
}

// live reports whether an instance runs or is about to.
func live(i *pb.Instance) bool {
	switch i.GetStatus() {
	case pb.InstanceStatus_INSTANCE_STATUS_STARTING, pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
		pb.InstanceStatus_INSTANCE_STATUS_RESTARTING:
		return true
	default:
		return false
	}
}
