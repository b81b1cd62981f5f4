package data

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestNamesOfStoresAreDeletedOnlyByAnEmptyList(t *testing.T) {
	t.Parallel()
	s := lead(t)
	for _, c := range []struct {
		stores       map[string]string
		fails, named bool
	}{
		{stores: map[string]string{"kv": "name"}, named: true},
		{stores: map[string]string{"kv": strings.Repeat("n", storenames.MaxBytes)}, fails: true, named: true},
		{},
	} {
		_, err := s.SetStoreNames(t.Context(), &pb.SetStoreNamesRequest{App: "shop", Stores: c.stores})
		_, missing := s.cfg.Keys.Store(storenames.Provider, unlimited).Get(t.Context(), storenames.Bucket, "shop")
		if (err != nil) != c.fails || (missing == nil) != c.named {
			t.Errorf("%.20q: %v, and their key gives %v", c.stores, err, missing)
		}
	}
}
