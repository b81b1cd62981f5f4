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
