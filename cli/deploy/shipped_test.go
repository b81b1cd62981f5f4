package deploy

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyDirectoriesFromTheProjectsBuildsAreMarked(t *testing.T) {
	for _, a := range []*Source{{dir: "."}, {dir: "/build/shop"}, {dir: "out"}} {
		for _, writable := range []bool{false, true} { // without the setting, the spec must stay as released
			req := &spec.Request{Spec: &pb.InstanceSpec{WritableFiles: writable}, Directories: []spec.Directory{
				{Dir: a.Local("web/dist/browser")}, {Dir: a.Local("config")}, {Dir: a.Local("dist/a.ini"), Name: "a.ini"},
				{Dir: "/build/config"},
			}}
			a.markBuilds(req)
			for n, d := range req.Directories {
				if d.Build != (writable && n == 0) {
					t.Errorf("in %s with writable-files=%t, got %+v", a.dir, writable, d)
				}
			}
		}
	}
}

func TestNotesHaveCommandsThatCanBePasted(t *testing.T) {
	for want, conflict := range map[string]volumes.Conflict{
		"`wasmatrix volume rm shop.web '/it'\\''s $(mine)'`":      {Path: "/it's $(mine)", Type: "file"},
		"`wasmatrix volume rm -r shop.web /a`":                    {Path: "/a", Type: "directory"},
		"--delete a`, and then `wasmatrix volume rm shop.web /a`": {Path: "/a", Type: "database", Database: "a"},
	} {
		if got := conflictNote("shop.web", conflict); !strings.HasSuffix(got, want) {
			t.Errorf("got %s, want the ending %s", got, want)
		}
	}
}
