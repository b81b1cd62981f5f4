package cli

import (
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/node"
)

// bootstrapFrom lets a node create its cluster with the authority of a snapshot. A user's token
// contains the hash of the authority, so it works with no other one.
func bootstrapFrom(s *settings, cfg *node.Config) error {
	path := s.String("bootstrap-from")
	switch {
	case path == "" || len(cfg.Join) > 0 && cfg.BootstrapExpect == 0:
		return nil
	case cfg.Insecure:
		return errors.New("--insecure and --bootstrap-from exclude each other")
	}
	saved, err := snapshot.ReadMetadata(path)
	if err != nil {
		return fmt.Errorf("--bootstrap-from: %w", err)
	}
	cfg.SavedSecurity = saved.GetSecurity()
	return nil
}
