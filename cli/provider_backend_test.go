package cli

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyABackendWithOtherDataIsALoss(t *testing.T) {
	for _, c := range []struct{ kind, from, to, want string }{
		{"kv", "raft:", "", ""},
		{"kv", "memory:", "", "deletes them"},
		{"kv", "redis://:xxxxx@a:6379", "rediss://:new@a", ""},
		{"kv", "redis://a:6379", "redis://a/2", "stored in redis://a:6379"},
		{"kv", "etcd://a:2379,b:2379", "etcd://b,c", ""},
		{"sql", "postgres://app:xxxxx@a:5432/shop", "postgresql://app:new@a/shop?sslmode=require", ""},
		{"sql", "postgres://app:xxxxx@a:5432/shop", "postgres://app:new@a/blog", "/shop"},
		{"blob", "s3://key:xxxxx@media/a", "s3://new:new@media/a", ""},
		{"blob", "s3://key:xxxxx@media/a", "s3://key:new@media/b", "media/a"},
		{"blob", "s3://key:xxxxx@media/a", "raft:", "media/a"},
		{"messaging", "embedded:", "nats://a", ""},
	} {
		p := &pb.Provider{ProviderId: "p", ProviderType: c.kind, Config: map[string]string{capability.ConfigBackend: c.from}}
		if got, _ := lossOf(t.Context(), nil, p, c.to); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("from %s to %s: %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
