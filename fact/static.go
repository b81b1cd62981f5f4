package fact

import (
	"errors"
	"fmt"
	"io/fs"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// StaticFiles is what nodes that can serve static files list among their capabilities.
const StaticFiles = "static"

func validateStatic(s *pb.InstanceSpec) error {
	switch fallback := s.GetStaticFallback(); {
	case !s.GetStatic() && fallback != "":
		return errors.New("only static files have a page for unknown paths (--static-fallback): add --static DIR")
	case !s.GetStatic():
		return nil
	case !ServesHTTP(s):
		return errors.New("static files need a route: add one, such as --http /")
	case fallback != "" && (!fs.ValidPath(fallback) || len(fallback) > MaxPath):
		return fmt.Errorf("page for unknown paths %q: want a path inside the directory, such as index.html", fallback)
	}
	for _, setting := range []struct {
		name string
		set  bool
	}{
		{"arguments", len(s.GetArgs()) > 0},
		{"--env", len(s.GetEnv()) > 0},
		{"--secret", len(s.GetSecrets()) > 0},
		{"--capability", len(s.GetGrants()) > 0},
		{"--files", len(s.GetFiles()) > 0},
		{"--http-reuse", s.GetHttpReuse()},
		{"--warm", len(s.GetWarm()) > 0},
	} {
		if setting.set {
			return fmt.Errorf("no guest runs for static files, so they can't have %s", setting.name)
		}
	}
	return nil
}
