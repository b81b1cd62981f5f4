package placement

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An older node ignores a field that it doesn't know, and would run the instance without it.
func TestEachNewFieldOfASpecNeedsAFeature(t *testing.T) {
	released, spec := releasedFields(t), &pb.InstanceSpec{}
	// check sets one new field at a time, in the spec or in a message inside of it.
	var check func(protoreflect.Message)
	check = func(m protoreflect.Message) {
		for n := range m.Descriptor().Fields().Len() {
			switch field := m.Descriptor().Fields().Get(n); {
			case field.FullName() == "wasmatrix.v1.FileMount.build": // it counts only with writable_files
			case field.FullName() == "wasmatrix.v1.InstanceSpec.keeps_schedule": // it asks for what older nodes do
			case field.FullName() == "wasmatrix.v1.InstanceSpec.has_served": // likewise
			case field.FullName() == "wasmatrix.v1.InstanceSpec.attached": // only the leader's list of problems reads it
			case !slices.Contains(released, field.FullName()):
				setField(m, field)
				if lacks(Candidate{}, spec) == "" && len(NeededByAll(spec)) == 0 {
					t.Errorf("released nodes don't know %s: declare a feature, and add it to needs in features.go", field.FullName())
				}
			case field.Message() == nil, field.IsMap(), field.Name() == "previous":
			case field.IsList():
				check(m.Mutable(field).List().AppendMutable().Message())
			default:
				check(m.Mutable(field).Message())
			}
			m.Clear(m.Descriptor().Fields().Get(n))
		}
	}
	check(spec.ProtoReflect())
}

// setField gives a field a value other than its default.
func setField(m protoreflect.Message, field protoreflect.FieldDescriptor) {
	switch {
	case field.IsMap():
		entries := m.Mutable(field).Map()
		entries.Set(field.MapKey().Default().MapKey(), entries.NewValue())
	case field.IsList():
		list := m.Mutable(field).List()
		list.Append(list.NewElement())
	case field.Message() != nil:
		setField(m.Mutable(field).Message(), field.Message().Fields().Get(0))
	default:
		for _, v := range []any{true, "x", []byte("x"), int32(1), int64(1), uint32(1), uint64(1), 1.0, protoreflect.EnumNumber(1)} {
			if reflect.TypeOf(v) == reflect.TypeOf(field.Default().Interface()) {
				m.Set(field, protoreflect.ValueOf(v))
			}
		}
	}
}

// releasedFields returns the full names of the fields that the latest release has.
func releasedFields(t *testing.T) (names []protoreflect.FullName) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	releases, err := filepath.Glob("../../proto/released/*.binpb.gz")
	must(err)
	file, err := os.Open(slices.Max(releases))
	must(err)
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	must(err)
	encoded, err := io.ReadAll(unpacked)
	must(err)
	var api descriptorpb.FileDescriptorSet
	must(proto.Unmarshal(encoded, &api))
	for _, file := range api.GetFile() {
		for _, message := range file.GetMessageType() {
			for _, field := range message.GetField() {
				names = append(names, protoreflect.FullName(file.GetPackage()+"."+message.GetName()+"."+field.GetName()))
			}
		}
	}
	return names
}
