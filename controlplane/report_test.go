package controlplane

import (
	"errors"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestReportIsAcknowledgedOnlyIfItContinuesTheLastOne(t *testing.T) {
	r, hello := servesShop(t), &pb.ReportStatusRequest{NodeId: "n1", BootId: "a"}
	r.accepts(hello,
		&pb.ReportStatusRequest{NodeId: "n1", BootId: "a", Full: true, Seq: 1, Journal: &pb.JournalState{Version: 2}})
	r.refuses("has older data", &pb.ReportStatusRequest{NodeId: "n1", BootId: "b", Journal: &pb.JournalState{Recovered: true}})
	r.refuses("a message of node n2", hello, &pb.ReportStatusRequest{NodeId: "n2", BootId: "a", AfterSeq: 1, Seq: 2})
	r.refuses("skips changes", hello, &pb.ReportStatusRequest{NodeId: "n1", BootId: "a", AfterSeq: 2, Seq: 3})

	old := r.open(hello)
	if err := errors.Join(old.SendMsg(hello), old.RecvMsg(&pb.ReportStatusResponse{})); err != nil {
		t.Fatal(err)
	}
	r.accepts(hello)
	late := &pb.ReportStatusRequest{NodeId: "n1", BootId: "a", AfterSeq: 1, Seq: 2}
	err := errors.Join(old.SendMsg(late), old.RecvMsg(&pb.ReportStatusResponse{}))
	if at := r.s.ledger.Position("n1"); err == nil || at.Seq != 1 {
		t.Errorf("after a message on a replaced stream, the records are at %v: %v", at, err)
	}
}
