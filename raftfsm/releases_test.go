package raftfsm

import (
	"maps"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestBackupsHaveSecretsButNoReleases(t *testing.T) {
	release := releaseKey(&pb.Release{App: "shop", Number: 1})
	f := &FSM{settings: map[string]string{release: "r", secretPrefix + "key": "s"}}
	if saved := f.Backup().GetSettings(); !maps.Equal(saved, map[string]string{secretPrefix + "key": "s"}) {
		t.Errorf("the backup has the settings %v", saved)
	}
	if f.Setting(release) == "" {
		t.Error("the cluster has lost its release")
	}
}
