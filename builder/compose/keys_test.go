package compose

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/types"
)

// keysOf returns the keys that a struct of compose-go has in YAML. unusedKeys can find only those.
func keysOf[T any](prefix string) (keys []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		keys = append(keys, prefix+name)
	}
	return keys
}

func TestEachKeyOfTheSpecificationIsUsedHarmlessOrNamed(t *testing.T) {
	type object struct {
		Properties map[string]struct {
			OneOf []struct{ Properties map[string]any }
		}
	}
	var spec struct {
		Definitions map[string]object `json:"$defs"`
	}
	if err := json.Unmarshal([]byte(schema.Schema), &spec); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, part := range []string{"service", "container_spec", "workload_spec"} {
		all = slices.AppendSeq(all, maps.Keys(spec.Definitions[part].Properties))
	}
	for _, form := range spec.Definitions["workload_spec"].Properties["build"].OneOf {
		for key := range form.Properties {
			all = append(all, "build."+key)
		}
	}
	decided := slices.Concat(usedKeys, harmlessKeys)
	visible := append(keysOf[types.ServiceConfig](""), keysOf[types.BuildConfig]("build.")...)
	for _, key := range all {
		if !slices.Contains(decided, key) && !slices.Contains(visible, key) {
			t.Errorf("%s would be skipped in silence", key)
		}
	}
	for _, key := range decided {
		if !slices.Contains(all, key) {
			t.Errorf("the specification lacks %s", key)
		}
	}
}
