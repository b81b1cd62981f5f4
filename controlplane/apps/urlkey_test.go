package apps

import (
	"bytes"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyTheComponentsOfAnAppShareTheKeyForURLs(t *testing.T) {
	authority, api := []byte("authority"), &pb.InstanceSpec{App: "shop", Name: "shop-api"}
	key := urlKey(authority, "cluster", api)
	if !bytes.Equal(key, urlKey(authority, "cluster", &pb.InstanceSpec{App: "shop", Name: "shop-worker"})) {
		t.Error("another component has another key")
	}
	for what, other := range map[string][]byte{
		"another app":                     urlKey(authority, "cluster", &pb.InstanceSpec{App: "blog", Name: "shop-api"}),
		"an instance with the app's name": urlKey(authority, "cluster", &pb.InstanceSpec{Name: "shop"}),
		"another cluster":                 urlKey(authority, "other", api),
		"somebody without the authority":  urlKey(nil, "cluster", api),
	} {
		if bytes.Equal(key, other) {
			t.Errorf("%s has the same key", what)
		}
	}
}
