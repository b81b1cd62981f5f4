package volumes

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// If a removal is interrupted, a changed shipped file must not count as a deleted one. So its
// record must be gone for good before the file goes.
func TestRecordOfAChangedFileIsDeletedBeforeTheFile(t *testing.T) {
	s := startWritableShop(t, map[string]string{"changed": "1"})
	s.run(func(data *files.File) { must(t, save(data, "changed", "mine")) })
	stored := func() []string {
		d, err := readDisk(t.Context(), s.Cluster, "shop")
		must(t, err)
		return d.replacedAt("data")
	}
	if got := stored(); len(got) != 1 {
		t.Fatalf("the volume has the records %v, want one", got)
	}
	d, err := findDisk(t.Context(), s.Cluster, "shop")
	must(t, err)
	must(t, d.alone(t.Context(), func(ctx context.Context) error {
		must(t, d.forgetReplaced(ctx, "data/changed"))
		if d.volume.Unstored().Any != 0 {
			t.Error("the removal goes on before the deletion of the record is stored")
		}
		if got := stored(); len(got) != 0 {
			t.Errorf("the volume still has the records %v", got)
		}
		return nil
	}))
}
