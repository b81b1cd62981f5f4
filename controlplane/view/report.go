package view

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// ReceiveReports receives an agent's reports. Every voter gets them, so that each has a warm copy.
//
// The first message is a hello. The answer tells the agent up to which change this node has its
// records. The agent continues from there, or sends everything if it has restarted since. If a
// change is missing, the stream ends, and the agent's next hello resynchronizes them.
func (v *View) ReceiveReports(stream pb.ControlPlaneService_ReportStatusServer) error {
	hello, err := stream.Recv()
	if err != nil {
		return endOfReport(err)
	}
	nodeID, bootID := hello.GetNodeId(), hello.GetBootId()
	if nodeID == "" || bootID == "" {
		return rpc.Errorf(rpc.InvalidRequest, "a report must begin with a node id and a boot id")
	}
	if err := rpc.OnlyNode(stream.Context(), nodeID); err != nil {
		return err
	}
	if v.Ledger.JournalHeard(nodeID, hello.GetJournal()) {
		return rpc.Errorf(rpc.CommunicationFailure, "node %s has older data than before, and must register first", nodeID)
	}
	life := v.Reporters.Begin(nodeID)
	defer v.Copies.copiesFile.wake()
	defer v.Reporters.End(nodeID)
	v.Board.Hear(nodeID, bootID, hello.GetLoad())
	known := v.Ledger.Position(nodeID)
	if err := stream.Send(&pb.ReportStatusResponse{BootId: known.BootID, Seq: known.Seq}); err != nil {
		return fmt.Errorf("answer the hello of node %s: %w", nodeID, err)
	}

	var full []*pb.Instance // a full report that is not complete yet
	var collecting bool
	for {
		m, err := stream.Recv()
		if err != nil {
			return endOfReport(err)
		}
		if m.GetNodeId() != nodeID || m.GetBootId() != bootID {
			return rpc.Errorf(rpc.InvalidRequest, "the report of node %s contains a message of node %s", nodeID, m.GetNodeId())
		}
		if !v.Reporters.hear(nodeID, life) {
			return rpc.Errorf(rpc.CommunicationFailure, "node %s has opened a newer report stream", nodeID)
		}
		v.Board.Hear(nodeID, bootID, m.GetLoad())
		v.Ledger.JournalHeard(nodeID, m.GetJournal())
		m.Instances = OwnRecords(nodeID, m.GetInstances())
		if m.GetFull() {
			full, collecting = nil, true
		}
		switch {
		case collecting:
			full = append(full, m.GetInstances()...)
			if m.GetSeq() == 0 { // more follows
				continue
			}
			v.Ledger.NodeListed(nodeID, ledger.Position{BootID: bootID, Seq: m.GetSeq()}, full)
			full, collecting = nil, false
		case !v.Ledger.NodeChanged(nodeID, m.GetAfterSeq(), ledger.Position{BootID: bootID, Seq: m.GetSeq()},
			m.GetInstances(), m.GetRemovedInstanceIds()):
			v.Metrics.gaps.Inc()
			return rpc.Errorf(rpc.CommunicationFailure,
				"the report of node %s skips changes after %d; open a new stream", nodeID, v.Ledger.Position(nodeID).Seq)
		}
		v.Usages.Hear(m.GetUsages(), time.Now())
		// Add the events after the records: a client that queries an instance after an event must
		// see the change. If there was a gap, the agent sends the events again.
		v.EventLog.Add(m.GetEvents())
		at := v.Ledger.Position(nodeID)
		if err := stream.Send(&pb.ReportStatusResponse{BootId: at.BootID, Seq: at.Seq}); err != nil {
			return fmt.Errorf("acknowledge a report of node %s: %w", nodeID, err)
		}
	}
}

func endOfReport(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
