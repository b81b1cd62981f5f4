package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// changeMarks has the sign and the color of each kind of change.
var changeMarks = map[string]struct{ sign, color string }{
	"added": {"+", output.Green}, "changed": {"~", output.Yellow}, "removed": {"-", output.Red},
}

// changeLines describes the changes of a release, with the names of the app file.
func changeLines(out output.Screen, r *pb.Release) string {
	specs := map[string]*pb.InstanceSpec{}
	for _, c := range r.GetComponents() {
		specs[c.GetName()] = c.GetSpec()
	}
	var b strings.Builder
	for _, step := range r.GetSteps() {
		b.WriteString("> step " + output.Clean(step.GetComponent()) + "\n")
	}
	for n, c := range api.FromRelease(r).Changes {
		mark := changeMarks[c.Kind]
		isStep := cmp.Or(specs[c.Component], r.GetChanges()[n].GetSpecBefore()).GetReleaseStep()
		b.WriteString(out.Paint(mark.color, mark.sign+" "+output.Clean(c.Component)))
		if count := max(c.Count, c.CountBefore); c.Kind != "changed" && count != 1 && !isStep {
			fmt.Fprintf(&b, " (%d instances)", count)
		}
		if c.Kind == "changed" && c.Count != c.CountBefore {
			fmt.Fprintf(&b, "\n    count: %d → %d", c.CountBefore, c.Count)
		}
		for _, path := range c.Fields {
			if path == "origin.module_hash" || path == "wasi_process" || path == "has_dependencies" { // the line of the module says it
				continue
			}
			b.WriteString("\n    " + output.Clean(difference(path, r.GetChanges()[n].GetSpecBefore(), specs[c.Component])))
		}
		for _, name := range r.GetChanges()[n].GetSecrets() {
			b.WriteString("\n    secret " + output.Clean(name) + ": changed")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// difference describes how a field of a spec changes. before is nil if the release has ended.
func difference(path string, before, after *pb.InstanceSpec) string {
	if path == "memory_unreserved" {
		if after.GetMemoryUnreserved() {
			return "memory: reserved → only a limit"
		}
		return "memory: only a limit → reserved"
	}
	name := strings.Replace(path, "private_subjects", "private-subjects", 1)
	for flag, field := range spec.FieldsOf {
		if key, ok := strings.CutPrefix(path, field+"."); ok {
			name = flag + " " + key
		} else if path == field {
			name = flag
		}
	}
	if path == "module_hash" {
		if name = "module"; after.GetStatic() {
			name = "static"
		}
	}
	if strings.HasPrefix(path, "origin") {
		name = "image"
	}
	isOfProject := func(m *pb.FileMount) bool { return m.GetPath() == jsbuild.TranslationsPath }
	if path == "files" && slices.ContainsFunc(after.GetFiles(), isOfProject) { // its many hashes tell the user nothing
		return "files: changed"
	}
	was, will := settingText(before, path), settingText(after, path)
	if before == nil || was == will {
		return name + ": changed"
	}
	return fmt.Sprintf("%s: %s → %s", name, cmp.Or(was, "none"), cmp.Or(will, "none"))
}

// settingText returns the value of a field for people, or "" if it has none.
func settingText(spec *pb.InstanceSpec, path string) string {
	if spec == nil {
		return ""
	}
	switch i := api.FromInstance(&pb.Instance{Spec: spec, Grants: spec.GetGrants()}); path {
	case "module_hash":
		return i.ModuleHash[:min(len(i.ModuleHash), output.ShortestHash)]
	case "origin", "origin.image":
		return i.Image
	case "args":
		return output.Quoted(i.Args)
	case "http":
		return view.RouteWords(i.HTTP)
	case "warm":
		return strings.Join(i.Warm, ", ")
	case "grants":
		return view.GrantWords(i.Capabilities)
	case "files":
		return view.Mounts(i.Files)
	case "on_partition":
		return i.OnPartition
	case "restart_policy.policy_type":
		return strings.ReplaceAll(i.RestartPolicy.PolicyType, "_", "-")
	}
	return fieldText(spec.ProtoReflect(), path)
}

func fieldText(m protoreflect.Message, path string) string {
	name, rest, _ := strings.Cut(path, ".")
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	switch {
	case f == nil || f.IsList() || !m.Has(f) && f.Kind() != protoreflect.BoolKind:
		return ""
	case f.IsMap():
		if value := m.Get(f).Map().Get(protoreflect.ValueOfString(rest).MapKey()); value.IsValid() {
			return cmp.Or(value.String(), "set") // the cluster doesn't return the values of variables
		}
		return ""
	case f.Message() != nil:
		if d, ok := m.Get(f).Message().Interface().(*durationpb.Duration); ok {
			return d.AsDuration().String()
		}
		return fieldText(m.Get(f).Message(), rest)
	case strings.HasSuffix(name, "_bytes"):
		return output.Size(m.Get(f).Uint())
	}
	return m.Get(f).String()
}

// ReleaseSummary says in one line what a release has changed, or why it has failed.
func ReleaseSummary(r api.Release) string {
	var words []string
	if r.Cause == "restore" {
		parts := []string{r.RestoreSummary(), r.FailedComponent, r.Error}
		return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
	}
	switch {
	case r.Cause != "":
		words = append(words, r.Cause+":")
	case r.Scaled != "":
		words = append(words, "scale:")
	case r.RollbackTo > 0:
		words = append(words, fmt.Sprintf("rollback to %d:", r.RollbackTo))
	}
	if len(r.NotUndone) > 0 {
		words = append(words, "not undone for "+strings.Join(r.NotUndone, ", ")+";")
	}
	switch {
	case r.CanceledBy != "":
		return strings.Join(append(words, r.Error), " ")
	case r.Error != "":
		return strings.Join(append(words, r.FailedComponent+":", r.Error), " ")
	}
	for _, component := range slices.Sorted(maps.Keys(r.FailedTasks)) {
		words = append(words, component+":", r.FailedTasks[component]+";")
	}
	for _, c := range r.Changes {
		words = append(words, changeMarks[c.Kind].sign+c.Component)
	}
	return strings.Join(words, " ")
}
