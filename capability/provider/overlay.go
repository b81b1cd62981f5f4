package provider

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/overlay"
)

// Overlay returns a directory for the trial of an app, which the caller must close. dir is for
// temporary files. It returns an error if this node has no usable copy of the databases.
func (h *Host) Overlay(ctx context.Context, app, dir string) (*overlay.Overlay, error) {
	if h.cfg.Databases == nil || h.cfg.Databases.Current() == nil {
		return nil, fmt.Errorf("node %s has no copy of the databases", h.cfg.NodeName)
	}
	return overlay.Open(ctx, overlay.Config{
		App: app, Dir: dir, Real: h, Limits: h.databaseLimits, Databases: h.cfg.Databases,
		VolumeRoom: h.cfg.VolumeRoom, Room: h.cfg.Spools.Room, Memory: h.cfg.Memory,
		Settings: func(c capability.Call) (none capability.Settings, _ error) {
			e, err := h.find(c, c.Grant.GetProviderType())
			if err != nil {
				return none, err
			}
			return e.def.Settings, nil
		},
	})
}
