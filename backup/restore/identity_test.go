package restore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestNewIdentityGetsNoKeyOfTheOldCluster(t *testing.T) {
	m := &pb.Metadata{
		Security: &pb.Security{}, Settings: map[string]string{raftfsm.SettingPreviewKey: "known"},
		Providers: []*pb.Provider{{ProviderId: "sessions", Config: map[string]string{"backend": "redis://:hidden@host"}}},
	}
	f := &snapshotfile.File{Snapshot: &pb.Snapshot{Metadata: m}, Buckets: []snapshotfile.Bucket{
		{Bucket: &pb.Bucket{ProviderId: fact.CertificateStore}}, {Bucket: &pb.Bucket{ProviderId: "kv"}},
	}}
	advice := fmt.Sprint(dropIdentity(f))
	if !strings.Contains(advice, "providers: sessions") || strings.Contains(advice, "hidden") {
		t.Errorf("the advice is %s", advice)
	}
	if m.GetSecurity() != nil || len(m.GetSettings()) > 0 || len(f.Buckets) != 1 || f.Buckets[0].GetProviderId() != "kv" {
		t.Errorf("the file restores %v and %v", m, f.Buckets)
	}
}
