package rollout

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// fixed are the fields of a spec that no update names.
var fixed = []string{
	"name", "replaces", "previous", "update_id", "try_first", "app", "earlier_files", "release_step", "origin", "private_subjects",
	"process", "release", "memory_unreserved", "exec", "acts_for", "beside", "preview_of", "unless_exists",
	"wasi_process", "has_dependencies", "keeps_schedule", "has_served", "attached", "shares_disk", "copy", "copies", "locks_files",
}

// CheckFields returns an error for the user if a path does not name a setting of an instance.
func CheckFields(paths []string) error {
	for _, path := range paths {
		names := strings.Split(path, ".")
		if slices.Contains(fixed, names[0]) || !exists((&pb.InstanceSpec{}).ProtoReflect().Descriptor(), names) {
			return fmt.Errorf("an update can't change %q", path)
		}
	}
	return nil
}

func exists(m protoreflect.MessageDescriptor, path []string) bool {
	field := m.Fields().ByName(protoreflect.Name(path[0]))
	if field == nil || len(path) == 1 {
		return field != nil
	}
	return field.Message() != nil && !field.IsList() && !field.IsMap() && exists(field.Message(), path[1:])
}

// Current returns the settings of an instance with its current grants.
func Current(i *pb.Instance) *pb.InstanceSpec {
	spec := proto.CloneOf(i.GetSpec())
	spec.Grants, spec.Replaces, spec.Previous = i.GetGrants(), nil, nil
	spec.UpdateId, spec.TryFirst, spec.App, spec.EarlierFiles, spec.Release = "", false, "", nil, 0
	spec.HasServed, spec.Attached, spec.SharesDisk, spec.Copy, spec.Copies = false, false, false, 0, 0
	return spec
}

// change returns a spec with the given fields of another one.
func change(now, to *pb.InstanceSpec, fields []string) *pb.InstanceSpec {
	next := proto.CloneOf(now)
	if slices.Contains(fields, "http") && len(now.GetHttp()) == 0 { // the defaults are others then
		next.RestartPolicy, next.OnPartition = nil, pb.OnPartition_ON_PARTITION_UNSPECIFIED
	}
	if slices.Contains(fields, "module_hash") { // these fields describe the module
		next.Origin, next.WasiProcess, next.HasDependencies = to.GetOrigin(), to.GetWasiProcess(), to.GetHasDependencies()
		next.LocksFiles = to.GetLocksFiles()
	}
	if slices.Contains(fields, "on_partition") {
		next.KeepsSchedule = to.GetKeepsSchedule()
	}
	if slices.Contains(fields, "memory_limit_bytes") {
		next.MemoryUnreserved = false
	}
	for _, path := range fields {
		set(next.ProtoReflect(), to.ProtoReflect(), strings.Split(path, "."))
	}
	return next
}

func set(next, to protoreflect.Message, path []string) {
	field := next.Descriptor().Fields().ByName(protoreflect.Name(path[0]))
	switch {
	case len(path) > 1:
		set(next.Mutable(field).Message(), to.Get(field).Message(), path[1:])
	case to.Has(field):
		next.Set(field, to.Get(field))
	default:
		next.Clear(field)
	}
}

// before returns what an instance ran before the last update, without permissions that were revoked
// since then. It returns nil if the instance was not updated.
func before(i *pb.Instance) *pb.InstanceSpec {
	previous := i.GetSpec().GetPrevious()
	if previous == nil {
		return nil
	}
	spec := proto.CloneOf(previous)
	var kept []*pb.Grant
	for _, g := range spec.GetGrants() {
		g.Permissions = slices.DeleteFunc(g.GetPermissions(), func(permission string) bool {
			return allows(i.GetSpec().GetGrants(), g, permission) && !allows(i.GetGrants(), g, permission)
		})
		if len(g.GetPermissions()) > 0 {
			kept = append(kept, g)
		}
	}
	spec.Grants = kept
	return spec
}

// allows reports whether one of the grants has a permission for the same provider as g.
func allows(grants []*pb.Grant, g *pb.Grant, permission string) bool {
	return slices.ContainsFunc(grants, func(other *pb.Grant) bool {
		return other.GetCapabilityId() == g.GetCapabilityId() && slices.Contains(other.GetPermissions(), permission)
	})
}

// same reports whether instances with these specs are alike.
func same(a, b *pb.InstanceSpec) bool { return proto.Equal(fact.WithDefaults(a), fact.WithDefaults(b)) }
