package appfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestDependenciesAreReadAsPeopleTypeThem(t *testing.T) {
	digest := "sha256:" + strings.Repeat("AB", 32)
	for text, want := range map[string]string{
		`{a:b: lib.wasm}`: "lib.wasm []",
		`{a:b/c@1.0.0: {path: x, export: d, inherit-configuration: [Key-Value-Stores, files]}}`: "x d[key_value_stores files]",
		`{a:b: {version: =1.0.0+x, registry: r.example, inherit_configuration: "True"}}`:        "oci://r.example/a/b:1.0.0_x [all]",
		`{name: {version: 1.0.0, registry: r.example, package: c:d}}`:                           "oci://r.example/c/d:1.0.0 []",
		`{a:b: {url: "https://r.example/x", digest: ` + digest + `}}`:                           "https://r.example/x []",

		"{a:b: x}\n    dependencies-inherit-configuration: true":                                       "x [all]",
		"{a:b: {path: x, inherit_configuration: false}}\n    dependencies_inherit_configuration: true": "x []",

		`[a.wasm]`:                                    "f:4:5: dependencies: must be imports with their components",
		`{a.wasm: x}`:                                 "f:4:20: dependency a.wasm: name the import",
		`{a:b: 1.0.0}`:                                "add `registry`",
		`{a:b: {version: ^1, registry: r}}`:           "write one exact version",
		`{a: {version: 1.0.0, registry: r}}`:          "write NAMESPACE:NAME",
		`{a:b: {path: x, export: y}}`:                 "add /INTERFACE",
		`{a:b: {path: x, registry: r}}`:               "it has both `path` and `registry`",
		`{a:b: {}}`:                                   "say where it comes from",
		`{a:b: {file: x}}`:                            "a dependency has path, url",
		`{a:b: {component: x}}`:                       "name the file with `path`",
		`{a:b: {url: "ftp://r.example/x"}}`:           "must begin with https://",
		`{a:b: {url: "https://r.example/x"}}`:         "the digest must be",
		`{a: {path: x, inherit_configuration: [kv]}}`: `it can't inherit "kv"; write true, or a list of ai_models`,
	} {
		f, err := Parse("f", []byte(head+"dependencies: "+text), options)
		if err != nil {
			if got := err.Error(); !strings.Contains(got, want) || strings.Contains(got, "\n") {
				t.Errorf("%s: got %q, want %q", text, got, want)
			}
			continue
		}
		d := f.Components[0].Dependencies[0]
		if got := fmt.Sprintf("%s%s %s%v", d.Module, d.URL, d.Export, d.Inherits); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
