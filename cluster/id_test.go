package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestNodeWithADamagedClusterIDDoesNotStart(t *testing.T) {
	for id, good := range map[string]bool{idOf("cluster"): true, idOf("cluster")[1:]: false} {
		cfg := config(t, "n0")
		must(t, os.WriteFile(filepath.Join(cfg.DataDir, "cluster-id"), []byte(id), 0o600))
		if _, err := New(cfg, raftfsm.New(), nil); (err == nil) != good {
			t.Errorf("%q gives %v", id, err)
		}
	}
}
