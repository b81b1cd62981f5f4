package spec

import (
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// GuestFields are the paths of a spec that an update to static files or to a redirect clears.
var GuestFields = []string{"args", "env", "secrets", "grants", "files", "http_reuse", "warm", "objects"}

func staticFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "static", EnvVars: flags.Env("static"),
			Usage: "serve the files in `DIR` for --http, without a module",
		},
		&cli.StringFlag{
			Name: "static-fallback", EnvVars: flags.Env("static-fallback"),
			Usage: "answer unknown pages with this `FILE` of --static, such as the index.html of a single-page app",
		},
	}
}

// readStatic copies the flags for static files into a spec, and returns their directory or "".
func readStatic(c *cli.Context, spec *pb.InstanceSpec) (dir string, err error) {
	if fallback := c.String("static-fallback"); fallback != "" {
		spec.StaticFallback = strings.TrimPrefix(path.Clean(filepath.ToSlash(fallback)), "/")
	}
	if dir = c.String("static"); dir == "" {
		return "", nil
	}
	if info, err := os.Stat(dir); err != nil {
		return "", usage.Errorf(c, "--static %s: %s", dir, err)
	} else if !info.IsDir() {
		return "", usage.Errorf(c, "--static %s: must be a directory", dir)
	}
	spec.Static = true
	return filepath.Abs(dir) // instances are named after it, also if it is "."
}

// noModule returns an error if a command with --static has further words.
func noModule(c *cli.Context, words []string) error {
	if len(words) > 0 {
		return usage.Errorf(c, "unexpected argument %q: --static serves files without a module; to give files to a guest, use --files",
			words[0])
	}
	return nil
}
