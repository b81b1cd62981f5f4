package web

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The overview had a red line about the backup above a green "Cluster is healthy", also in dev.
func TestHeadlineAgreesWithTheLineAboutTheBackup(t *testing.T) {
	const healthy, lacking = ">Cluster is healthy<", ">Cluster is healthy, but has no current backup<"
	for _, c := range []struct {
		backup           *pb.BackupStatus
		headline, advice string
	}{
		{&pb.BackupStatus{}, healthy, ""},
		{&pb.BackupStatus{HasData: true, Unneeded: true}, healthy, ""},
		{&pb.BackupStatus{HasData: true}, lacking, "wasmatrix backup start URL"},
		{&pb.BackupStatus{HasData: true, Url: "s3://b"}, lacking, "wasmatrix backup status"},
		{&pb.BackupStatus{HasData: true, Url: "s3://b", GoodAt: timestamppb.New(noon), AgeSeconds: 2}, healthy, ""},
	} {
		_, body := get(t, serve(t, &plainCluster{status: &pb.GetClusterStatusResponse{LeaderId: "id-a", Backup: c.backup}})+"/")
		warns := strings.Contains(body, `class="warn"`)
		if !strings.Contains(body, c.headline) || !strings.Contains(body, c.advice) || warns != (c.headline == lacking) ||
			warns != strings.Contains(body, `class="attend" data-level="warn"`) || strings.Contains(body, `class="bad"`) {
			t.Errorf("%v: %s", c.backup, body)
		}
	}
}

// A node with 13 handlers had "memory none of 19 GiB", because handlers reserve nothing.
func TestNodesShowTheMemoryThatTheyUse(t *testing.T) {
	vitals := &pb.NodeVitals{
		ResidentBytes: 85 << 20, MemoryBudget: &pb.MemoryBudget{Limit: 2 << 30, Purposes: map[string]int64{"node": 192 << 20}},
	}
	_, body := get(t, serve(t, &plainCluster{members: []*pb.Member{{Name: "a", State: "alive", Vitals: vitals}}})+"/nodes")
	if !strings.Contains(body, "memory used</dt><dd>85 MiB of 2.0 GiB") || strings.Contains(body, "memory reserved") {
		t.Error(body)
	}
}

func TestRatesHaveNoThousandthsOfARequest(t *testing.T) {
	if got := rate(0.002 / 60); got != "<0.1/min" {
		t.Error(got)
	}
}
