package s3

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Each cluster took the newer blobs of the other one for orphans, and deleted them.
func TestRestoredClusterLeavesTheVolumesOfTheOriginalAlone(t *testing.T) {
	original, _ := start(t)
	ctx, volume := t.Context(), capability.VolumeOf("shop.web")
	clusters := map[string]capability.Blobs{
		"a": original, "b": original.WithVolumeFolders([]string{"b"}), "c": original.WithVolumeFolders([]string{"c", "b"}),
	}
	for key, c := range clusters {
		if _, err := c.Put(ctx, volume, key, strings.NewReader(key), capability.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for key, c := range clusters {
		if all, _, err := c.List(ctx, volume, "", "", 10); err != nil || len(all) != 1 || all[0].Key != key {
			t.Errorf("cluster %s lists %v, %v", key, all, err)
		}
		if _, err := clusters["c"].Head(ctx, volume, key); err != nil {
			t.Error(err)
		}
		if existed, err := clusters["c"].Delete(ctx, volume, key, ""); err != nil || existed != (key == "c") {
			t.Errorf("deleting the blob of cluster %s gives %v, %v", key, existed, err)
		}
	}
}
