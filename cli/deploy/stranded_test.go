package deploy

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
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

// Version 0.6 ignored PWD, and recorded no directories.
func TestChangeOfWorkingDirectoryNeedsConsent(t *testing.T) {
	for _, c := range []struct{ before, after, pwd, want string }{
		{"", "/app/api", "/app/api", "now means /app/api/db.sqlite"},
		{"/app/api", "", "", "no longer means /app/api/db.sqlite"},
		{"/app/api", "/app/api", "/app/api", ""},
		{"/app/api", "", "/app/api/", ""}, // the directory has got a package.json
	} {
		components := []*pb.Component{{Name: "web", Spec: &pb.InstanceSpec{
			Process: true, Env: map[string]string{"PWD": c.pwd}, Grants: []*pb.Grant{{Permissions: []string{"sql:write"}}},
		}}}
		releases := []*pb.Release{{Provenance: &pb.Provenance{Workdirs: map[string]string{"web": c.before}}}}
		r := Resolved{
			source: &Source{File: &appfile.File{}}, Components: components, workdirs: map[string]string{"web": c.after},
			apps: []*pb.App{{Components: components, Releases: releases}},
		}
		got := r.changedProjects()
		if (len(got) == 0) != (c.want == "") || len(got) > 0 && (got[0].level != required || !strings.Contains(got[0].text, c.want)) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
