package placement

import (
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Projects is the feature of nodes that load the modules of a Node.js project from its files.
const Projects = "projects"

// HasProject reports whether a spec mounts the translated modules that each project has. A field
// of its own would get lost on the way through an older leader.
func HasProject(spec *pb.InstanceSpec) bool {
	return slices.ContainsFunc(spec.GetFiles(), func(m *pb.FileMount) bool { return m.GetPath() == "/.translations" })
}
