package launch

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestUpdateKeepsAProcessAndRefusesToSplitAProject(t *testing.T) {
	running := &pb.InstanceSpec{Process: true, Files: []*pb.FileMount{{Path: jsbuild.ProjectPath}}}
	if kind, err := kindAfter([]*pb.Instance{{Spec: running}}, nil); err != nil || !kind.GetProcess() {
		t.Errorf("a bundle: got %v, %v", kind, err)
	}
	running.Files = append(running.Files, &pb.FileMount{Path: jsbuild.TranslationsPath})
	if _, err := kindAfter([]*pb.Instance{{Spec: running}}, nil); rpc.CodeOf(err) != rpc.InvalidRequest {
		t.Errorf("a project: got %v", err)
	}
}
