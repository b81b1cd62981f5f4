package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestGetWritesOnlyWhereItMayAndFollowsNoLink(t *testing.T) {
	t.Parallel()
	c, to := startShop(t, &stores{}), filepath.Join(t.TempDir(), "copy")
	must(t, c.put(t, ".", user{}, fstest.MapFS{"link": {Mode: os.ModeSymlink, Data: []byte("missing")}}))
	for _, refusal := range []error{errors.New("not there"), nil} {
		_, err := Get(t.Context(), c, "shop", ".", to, func(string) error { return refusal })
		_, missing := os.Readlink(filepath.Join(to, "link"))
		if !errors.Is(err, refusal) || (missing == nil) != (refusal == nil) {
			t.Errorf("got %v, want %v; the link gives %v", err, refusal, missing)
		}
	}
}
