package agent

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// maxReportRecords and maxReportBytes limit one message of a report. A record is smaller than
	// 100 KiB (fact.MaxSpecBytes), and the events of one message are smaller than 2 MiB, so messages
	// stay below the limit of package rpc.
	maxReportRecords = 1000
	maxReportBytes   = 1 << 20
)

// session is the state of one report stream: what the voter knows and what has been sent. It does
// no I/O and is not safe for concurrent use.
type session struct {
	nodeID, bootID string
	most           int // maximum number of records in one message

	sent  uint64 // the voter has been sent everything up to here
	seen  uint64 // the voter has acknowledged everything up to here
	waits bool   // an acknowledgement of sent is outstanding

	// The voter has the events up to here. It may know later records without their events, because it
	// has listed them or has copied them from another voter. The next session continues from here.
	told uint64
}

// hello returns the first message of a stream.
func (s *session) hello(seq uint64, load *pb.NodeLoad) *pb.ReportStatusRequest {
	return &pb.ReportStatusRequest{NodeId: s.nodeID, BootId: s.bootID, Seq: seq, Load: load}
}

// greeted applies the voter's answer to the hello. If the voter has records of another boot, it
// needs everything.
func (s *session) greeted(ack *pb.ReportStatusResponse) {
	s.sent, s.seen, s.waits = 0, 0, false
	if ack.GetBootId() == s.bootID {
		s.sent, s.seen = ack.GetSeq(), ack.GetSeq()
	}
}

// next returns the messages with all changes since the last report. It returns none while an
// acknowledgement is outstanding, so that later changes go out together.
func (s *session) next(f *facts) []*pb.ReportStatusRequest {
	if s.waits {
		return nil
	}
	n := f.since(s.sent)
	if !n.full && s.told < s.sent {
		n.events = f.eventsBetween(s.told, n.seq)
	}
	if !n.full && n.seq == s.sent && len(n.events) == 0 {
		s.told = s.sent
		return nil
	}
	s.sent, s.waits = n.seq, true
	msgs := n.messages(s.most)
	for _, m := range msgs {
		m.NodeId, m.BootId = s.nodeID, s.bootID
	}
	msgs[0].Load = f.load().message() // without vitals, since there may be a thousand such messages per second
	return msgs
}

// heartbeat returns messages without changes of records. They carry the node's load and the current
// usage of instances, split if there are many.
func (s *session) heartbeat(load *pb.NodeLoad, usages []*pb.InstanceUsage) []*pb.ReportStatusRequest {
	var msgs []*pb.ReportStatusRequest
	for {
		n := min(s.most, len(usages))
		msgs = append(msgs, &pb.ReportStatusRequest{NodeId: s.nodeID, BootId: s.bootID, AfterSeq: s.sent, Seq: s.sent,
			Load: load, Usages: usages[:n]})
		if usages, load = usages[n:], nil; len(usages) == 0 {
			return msgs
		}
	}
}

// acked applies an acknowledgement. It returns an error if the voter's state doesn't match; then
// the stream must start again with a hello.
func (s *session) acked(ack *pb.ReportStatusResponse) error {
	switch {
	case ack.GetBootId() != s.bootID:
		if s.waits && s.seen == 0 {
			return nil // from before the end of the first full report
		}
		return fmt.Errorf("the voter has records of another boot of this agent, %q", ack.GetBootId())
	case ack.GetSeq() < s.seen:
		return fmt.Errorf("the voter acknowledged change %d after change %d", ack.GetSeq(), s.seen)
	}
	s.seen = max(s.seen, min(ack.GetSeq(), s.sent))
	if s.waits && ack.GetSeq() >= s.sent {
		s.waits, s.told = false, s.sent
	}
	return nil
}

// messages splits the news into messages of at most that many records. A full report takes effect
// with its last message, the only one with a sequence number. Each message of a delta continues
// where the one before ended, so an interrupted delta can be continued.
func (n news) messages(most int) []*pb.ReportStatusRequest {
	var msgs []*pb.ReportStatusRequest
	changes, events, after := n.changes, n.events, n.after
	for {
		m := &pb.ReportStatusRequest{Full: n.full && len(msgs) == 0}
		changes = fill(m, changes, most)
		last := len(changes) == 0
		upTo := n.seq
		if !last {
			upTo = changes[0].seq - 1
		}
		if !n.full {
			m.AfterSeq, m.Seq = after, upTo
			after = upTo
		} else if last {
			m.Seq = n.seq
		}
		if !n.full || last {
			for len(events) > 0 && events[0].seq <= upTo {
				m.Events = append(m.Events, events[0].event)
				events = events[1:]
			}
		}
		msgs = append(msgs, m)
		if last {
			return msgs
		}
	}
}

// fill adds as many changes to the message as fit, but at least one. It returns the rest.
func fill(m *pb.ReportStatusRequest, changes []change, most int) []change {
	size := 0
	for n, c := range changes {
		if n == most || n > 0 && size > maxReportBytes {
			return changes[n:]
		}
		if c.rec == nil {
			m.RemovedInstanceIds = append(m.RemovedInstanceIds, c.removed)
			size += len(c.removed)
			continue
		}
		m.Instances = append(m.Instances, c.rec)
		size += proto.Size(c.rec)
	}
	return nil
}
