package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (c *plainCluster) ListQueues(context.Context, *pb.ListQueuesRequest) (*pb.ListQueuesResponse, error) {
	_, _, _, down := c.state()
	return &pb.ListQueuesResponse{Queues: []*pb.Queue{
		{Name: "reports", Waiting: 2, SizeBytes: 256},
		{Name: "shop/mail", Waiting: 12345, Running: 10, SizeBytes: 3 << 20, Lag: durationpb.New(90 * time.Second), Workers: 2},
	}}, down
}

func (c *plainCluster) ListJobs(context.Context, *pb.ListJobsRequest) (*pb.ListJobsResponse, error) {
	_, _, _, down := c.state()
	return &pb.ListJobsResponse{Jobs: []*pb.Job{{
		Id: "01936f3e-0000-7000-8000-000000000001", State: pb.JobState_JOB_STATE_WAITING, Attempt: 3, SentAt: timestamppb.New(noon),
		Data: []byte("private"), Key: "private", LastError: "exit code 1: <script>\x1b\u202e" + strings.Repeat("x", 200),
	}}}, down
}

func TestQueuesPageShowsErrorsAsTextAndNoData(t *testing.T) {
	base := serve(t, someCluster())
	if _, body := get(t, base+"/queues"); !strings.Contains(body, ">reports<") || !strings.Contains(body, "12,345") {
		t.Errorf("the list is %s", body)
	}
	_, body := get(t, base+"/queues?name=shop%2Fmail")
	if !strings.Contains(body, "exit code 1: &lt;script&gt;") || strings.ContainsAny(body, "\x1b\u202e") ||
		strings.Contains(body, "private") || strings.Contains(body, ">reports<") {
		t.Errorf("the page of one queue is %s", body)
	}
}
