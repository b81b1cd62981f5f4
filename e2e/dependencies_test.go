//go:build all

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// sumApp writes an app whose release step exits with 40 + 2, as its dependency computes it.
func sumApp(t *testing.T, dependencies string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	text := "app: sum\nid: test\ncomponents:\n  sum:\n    module: sum.wasm\n    release-step: true\n" + dependencies
	err := os.CopyFS(dir, os.DirFS(guest.Texts(t, "../internal/guest/testdata/dependencies")))
	if err != nil || os.WriteFile(filepath.Join(dir, "wasmatrix.yaml"), []byte(text), 0o600) != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDependenciesComeFromFilesRegistriesAndURLs(t *testing.T) {
	t.Parallel()
	u, parts := newRegistryUser(t, 1), sumApp(t, "")
	adder, err := os.ReadFile(filepath.Join(parts, "adder.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	u.push(filepath.Join(parts, "adder.wasm"), "acme/math:1.2.0")
	site := httptest.NewServer(http.FileServer(http.Dir(parts)))
	defer site.Close()
	const sum, difference = "code 42", "code 38"
	for dependency, want := range map[string]string{
		"acme:math: adder.wasm": sum,
		"acme:math/add: {path: adder.wasm, export: acme:math/subtract}":                                   difference,
		"acme:math: " + u.registry.Addr + "/acme/math:1.2.0":                                              sum,
		"acme:math: {version: 1.2.0, registry: " + u.registry.Addr + "}":                                  sum,
		fmt.Sprintf("acme:math: {url: %s/adder.wasm, digest: sha256:%x}", site.URL, sha256.Sum256(adder)): sum,
		"acme:math: absent.wasm": "wasmatrix.yaml:8:7: component sum: dependency acme:math: read the module",
		"acme:other: adder.wasm": "wasmatrix.yaml:8:7: component sum: dependency acme:other: the component has no such import",
		"acme:math/add: {path: adder.wasm, export: acme:math/signed}": "the dependency acme:math/add doesn't fit",
	} {
		mustRefuse(t, u.Node, want, "deploy", "--yes", sumApp(t, "    dependencies:\n      "+dependency+"\n"))
	}
	mustRefuse(t, u.Node, "imports acme:math/add@1.0.0, which wasmatrix does not provide", "deploy", "--yes", parts)
}

func TestSpinBuildsAndLinksAComponentOnWhichAnotherDepends(t *testing.T) {
	t.Parallel()
	dir, n := sumApp(t, ""), product.Form(t, 1).Any()
	manifest := filepath.Join(dir, "spin.toml")
	if err := os.WriteFile(manifest, []byte(`spin_manifest_version = 2
application.name = "sum"
[[trigger.http]]
route = "/..."
component = "sum"
[component.sum]
source = "sum.wasm"
dependencies."acme:math" = { component = "math" }
[component.math]
source = "math.wasm"
build.command = "cp adder.wasm math.wasm"
`), 0o600); err != nil {
		t.Fatal(err)
	}
	saysAll(t, n, []string{"deploy", "--build", manifest}, "Release 1 of sum is running")
}

// writeSumManifest writes a Spin app whose component has a dependency, and returns its path.
func writeSumManifest(t *testing.T, dir, dependency string) string {
	t.Helper()
	path := filepath.Join(dir, "spin.toml")
	if err := os.WriteFile(path, []byte(`spin_manifest_version = 2
application.name = "sum"
[[trigger.http]]
route = "/..."
component = "sum"
[component.sum]
source = "sum.wasm"
dependencies."acme:math" = {`+dependency+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSpinTakesTheNewestVersionThatADependencyAllows(t *testing.T) {
	t.Parallel()
	u, dir := newRegistryUser(t, 1), sumApp(t, "")
	for _, tag := range []string{"1.2.0", "1.10.0", "2.0.0"} {
		u.push(filepath.Join(dir, "adder.wasm"), "acme/math:"+tag)
	}
	plan := func(version string) []string {
		source := fmt.Sprintf("registry = %q, version = %q", u.registry.Addr, version)
		return []string{"deploy", "--plan", writeSumManifest(t, dir, source)}
	}
	saysAll(t, u.Node, plan("1.2.0"), "acme/math:1.10.0 has the digest")
	saysAll(t, u.Node, plan("=1.2.0"), "acme/math:1.2.0 has the digest")
	mustRefuse(t, u.Node, "meets the version", plan("3")...)
}

func TestPlanSaysWhatADependencyNewlyInherits(t *testing.T) {
	t.Parallel()
	dir, n := sumApp(t, ""), product.Form(t, 1).Any()
	inheriting := func(what string) string {
		return writeSumManifest(t, dir, `path = "adder.wasm", inherit_configuration = `+what)
	}
	const says = "! dependency acme:math of sum newly inherits "
	saysAll(t, n, []string{"deploy", "--plan", inheriting(`["files"]`)}, says+"files\n")
	saysAll(t, n, []string{"deploy", inheriting(`["files"]`)}, "Release 1 of sum is running")
	saysAll(t, n, []string{"deploy", "--plan", inheriting(`["files", "variables"]`)}, says+"variables (with their secrets)\n")
	saysAll(t, n, []string{"deploy", "--plan", inheriting("true")}, says+"all grants, secrets")
}
