package controlplane

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestNothingRunsWithoutItsSecretsOrWithUnreadableLogins(t *testing.T) {
	r := servesShop(t)
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "logins", Value: "otto:password"}))
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "hashed", Value: "otto:$2y$05$" + strings.Repeat("a", 53)}))
	guarded := func(secret string) *pb.InstanceSpec {
		return specOf("blog", servingHost("blog.test"), &pb.InstanceSpec{BasicAuth: secret})
	}
	for _, secret := range []string{"absent", "hashed"} {
		r.refuses(secret, deployOf(guarded(secret)))
		r.refuses(secret, startOf(guarded(secret)))
		r.refuses(secret, &pb.SetPreviewRulesRequest{App: "shop", Rules: &pb.PreviewRules{BasicAuth: secret}})
	}
	r.accepts(deployOf(guarded("logins")))
}

func TestRemovedSecretIsNeitherRemovedAgainNorBroughtBackByADeploy(t *testing.T) {
	r, deploy := servesShop(t), deployOf(specOf("shop"))
	r.accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
	deploy.Secrets = []*pb.SetSecretRequest{{Name: "shop.KEY", Value: "next", Version: onceID}}
	r.refuses("doesn't exist", deploy)
	r.raft.full.Store(true)
	r.accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
}
