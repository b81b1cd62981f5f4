package scope

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestTokenOfAnAppClaimsNoNameInTheZones(t *testing.T) {
	at := func(host string) *pb.Release {
		return &pb.Release{Components: []*pb.Component{{Spec: &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: host}}}}}}
	}
	zones := []string{"a.test"}
	for host, want := range map[string]bool{
		"shop.a.test": true, "nota.test": true, "": true, "mail.a.test": false, "a.test": false, "*.a.test": false,
	} {
		if err := (Apps{"shop"}).checkNames(zones, at(host), at("shop.a.test")); (err == nil) != want {
			t.Errorf("%q: %v", host, err)
		}
		if err := (Apps{}).checkNames(zones, at(host), nil); err != nil {
			t.Errorf("%q with a token for the cluster: %v", host, err)
		}
	}
}
