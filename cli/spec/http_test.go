package spec

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestTrailingWildcardsOfOtherRoutersMeanAPrefix(t *testing.T) {
	for given, want := range map[string]struct{ path, says string }{
		"/api":           {"/api", ""},
		"/a,b":           {"/a,b", ""},
		"/v1/users:list": {"/v1/users:list", ""},
		"/api/*":         {"/api", "taken as /api,"},
		"/...":           {"/", "taken as /,"},
	} {
		var said strings.Builder
		got, err := routePath(cli.NewContext(&cli.App{ErrWriter: &said}, nil, nil), "", given)
		if err != nil || got != want.path || !strings.Contains(said.String(), want.says) || (want.says == "") != (said.Len() == 0) {
			t.Errorf("%s: %s %q, %v", given, got, &said, err)
		}
	}
}

func TestLimitsAndRoutesThatAllowNothingAreRefused(t *testing.T) {
	for given, want := range map[string]string{
		"--start-timeout=-1s":  "must not be negative",
		"--http-max-body=0":    "must be more than 0",
		"--http=a.b.internal/": "no client can reach",
		"--http=*.internal/":   "no client can reach",
		"--http=/users/:id":    "write /users,",
		"--http=/users/{id}/*": "write /users,",
		"--http==/users/:id":   "write * for a segment",
		"--http==/a,=/b":       "[=/a, =/b]",
		"--http=/*.png":        "write /,",
		"--http=/,b.test/":     "[/, b.test/]",
	} {
		app := &cli.App{
			Flags: Flags(), DisableSliceFlagSeparator: true,
			Action: func(c *cli.Context) error { return readRoutes(c, &pb.InstanceSpec{}) },
		}
		err := app.Run([]string{"run", given})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", given, err)
		}
	}
}
