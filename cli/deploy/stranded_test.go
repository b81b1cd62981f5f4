package deploy

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/jsbuild"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestChangeOfProjectNeedsConsentIfThereIsData(t *testing.T) {
	const project, bundle = jsbuild.TranslationsPath, "/views"
	for _, c := range []struct {
		before, after, permission string
		want                      bool
	}{
		{bundle, project, "sql:write", true}, {project, bundle, "sql:write", true},
		{project, project, "sql:write", false}, {bundle, project, "http:request", false},
	} {
		with := func(mount string) []*pb.Component {
			return []*pb.Component{{Spec: &pb.InstanceSpec{
				Process: true, Files: []*pb.FileMount{{Path: mount}}, Grants: []*pb.Grant{{Permissions: []string{c.permission}}},
			}}}
		}
		r := Resolved{source: &Source{File: &appfile.File{}}, Components: with(c.after), apps: []*pb.App{{Components: with(c.before)}}}
		if got := r.changedProjects(); (len(got) == 1 && got[0].level == required) != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
