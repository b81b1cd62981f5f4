package controlplane

import (
	"errors"
	"testing"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestReportIsAcknowledgedOnlyIfItContinuesTheLastOne(t *testing.T) {
	r, hello := servesShop(t), &pb.ReportStatusRequest{NodeId: "n1", BootId: "a"}
	r.Accepts(hello,
		&pb.ReportStatusRequest{NodeId: "n1", BootId: "a", Full: true, Seq: 1, Journal: &pb.JournalState{Version: 2}})
	r.Refuses("has older data", &pb.ReportStatusRequest{NodeId: "n1", BootId: "b", Journal: &pb.JournalState{Recovered: true}})
	r.Refuses("a message of node n2", hello, &pb.ReportStatusRequest{NodeId: "n2", BootId: "a", AfterSeq: 1, Seq: 2})
	r.Refuses("skips changes", hello, &pb.ReportStatusRequest{NodeId: "n1", BootId: "a", AfterSeq: 2, Seq: 3})

	old := r.Open(hello)
	if err := errors.Join(old.SendMsg(hello), old.RecvMsg(&pb.ReportStatusResponse{})); err != nil {
		t.Fatal(err)
	}
	r.Accepts(hello)
	late := &pb.ReportStatusRequest{NodeId: "n1", BootId: "a", AfterSeq: 1, Seq: 2}
	err := errors.Join(old.SendMsg(late), old.RecvMsg(&pb.ReportStatusResponse{}))
	if at := r.s.Ledger.Position("n1"); err == nil || at.Seq != 1 {
		t.Errorf("after a message on a replaced stream, the records are at %v: %v", at, err)
	}
}

func TestListWithoutABootIDDeletesNoRecords(t *testing.T) {
	r := servesShop(t)
	rig.HearOfN3(r.s.View, 5)
	r.Refuses("a boot id", &pb.ReportStatusRequest{NodeId: "n3"}, &pb.ReportStatusRequest{NodeId: "n3", Full: true, Seq: 6})

	mute := rig.DialServed(t, grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return nil })))
	rig.SurroundingsOf(r.s.View).Dial = func(string, string) (rpc.Conn, error) { return mute, nil }
	if err := r.s.Copies.PullFrom(t.Context(), r.Fence, r.Raft.Nodes[3]); err == nil || r.s.Ledger.Get("i") == nil {
		t.Errorf("after an answer without pages, the records are %v: %v", r.s.Ledger.All(), err)
	}
}
