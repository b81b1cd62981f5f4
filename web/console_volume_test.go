package web

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/operator/volumes"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestPanicInAVolumeIsLoggedAndFailsOnlyItsRequest(t *testing.T) {
	var log strings.Builder
	s := &Server{cfg: Config{Log: slog.New(slog.NewTextHandler(&log, nil))}, disks: make(chan struct{}, 1)}
	err := (&visit{s: s}).useVolume(t.Context(), func(context.Context, volumes.Cluster) error { panic("on purpose") })
	if rpc.CodeOf(err) != rpc.Internal || len(s.disks) > 0 {
		t.Errorf("got %v, and %d volumes stay open", err, len(s.disks))
	}
	if got := log.String(); !strings.Contains(got, "on purpose") || !strings.Contains(got, t.Name()) {
		t.Errorf("the log lacks the panic or its stack: %s", got)
	}
}
