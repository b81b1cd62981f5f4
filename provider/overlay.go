package provider

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/overlay"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// Overlay returns a directory for the trial of an app, which the caller must close. dir is for
// temporary files. With needsDatabases, it returns an error unless this node has a usable copy of
// the databases. Without, the overlay has none.
func (h *Host) Overlay(ctx context.Context, app, dir string, needsDatabases bool) (*overlay.Overlay, error) {
	var databases *replica.Group
	if needsDatabases {
		if databases = h.cfg.Databases; databases == nil || databases.Current() == nil {
			return nil, fmt.Errorf("node %s has no copy of the databases", h.cfg.NodeName)
		}
	}
	return overlay.Open(ctx, overlay.Config{
		App: app, Dir: dir, Real: h, Limits: h.databaseLimits, Databases: databases,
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
