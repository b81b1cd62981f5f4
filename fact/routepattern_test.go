package fact

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestExactRoutesHaveOneSpelling(t *testing.T) {
	for path, want := range map[string]string{
		"=/": "", "=/a/": "", "=/a/*/b": "", "=/*/...": "",
		"=/a/:id": "write * in place of :id", "=/a*": "write * in place of a*", "=/a/...": "write /a,", "=/...": "write /,",
		"=a": "want a path", "==/a": "want a path", "=/a//b": "want a path",
	} {
		err := validateHTTP(WithDefaults(&pb.InstanceSpec{Http: []*pb.HTTPRoute{{Path: path}}}))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	if err := validateHTTP(WithDefaults(&pb.InstanceSpec{Static: true, Http: []*pb.HTTPRoute{{Path: "=/a"}}})); err == nil {
		t.Error("static files have an exact route")
	}
}
