package oci

import (
	"os"
	"strings"
	"testing"
)

var someDigest = "sha256:" + strings.Repeat("ab", 32)

func TestOnlyNamesWithRegistryAndVersionAreImages(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("example.com/there:1", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"ghcr.io/a/b:1": true, "localhost/a:1": true, "registry:5000/a:1": true, "[::1]:5000/a:1": true, "GHCR.IO/A/b:1": true,
		"ghcr.io/a@" + someDigest: true, "ghcr.io/a@sha256:ab": true, "oci://example.com/there:1": true,

		"example.com/there:1": false, "app.wasm": false, "build/app.wasm": false, "out.d/app.wasm": false, "v1.2/app": false,
		"./a.b/c:1": false, "../c:1": false, "/a.b/c:1": false, "C:/a/b.wasm": false, "app:1": false, "library/app:1": false,
		"out.d/app@2.wasm": false, "out.d/12:00/app.wasm": false, someDigest: false, "-": false, "": false,
	} {
		if Is(name) != want {
			t.Errorf("Is(%q) is not %t", name, want)
		}
	}
}

func TestIncompleteReferencesGetAHint(t *testing.T) {
	for name, want := range map[string]string{
		"ghcr.io/a/b":           "add its tag, as in ghcr.io/a/b:latest",
		"example/app:1":         "begin with its registry, as in docker.io/example/app:1",
		"https://ghcr.io/a/b:1": "leave out https://",
		"out.d/app.wasm":        "", "build/app": "", "./a:1": "", "main.go": "",
	} {
		if got := Hint(name); !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("the hint for %s is %q, want %q", name, got, want)
		}
	}
}

func TestReferencesAreNormalizedOrExplained(t *testing.T) {
	for given, want := range map[string]string{
		"oci://GHCR.io/a/b:V1":                         "ghcr.io/a/b:V1",
		"docker.io/hello:1":                            "docker.io/library/hello:1",
		"index.docker.io/a/b:1":                        "docker.io/a/b:1",
		"ghcr.io/a:1@" + someDigest:                    "ghcr.io/a:1@" + someDigest,
		"ghcr.io/a@" + strings.ToUpper(someDigest):     "ghcr.io/a@" + someDigest,
		"ghcr.io/Example/b:1":                          "in lower case",
		"ghcr.io/a/b":                                  "write REGISTRY/REPOSITORY:TAG",
		"example/b:1":                                  "write REGISTRY/REPOSITORY:TAG",
		"ghcr.io/a/../b:1":                             "a repository has",
		"ghcr.io/" + strings.Repeat("a", 255) + ":1.0": "a repository has",
		"ghcr.io/a:":                                   "a tag has",
		"ghcr.io/a:1.0+build":                          "a tag has",
		"ghcr.io/a@sha256:abab":                        "all 64 hex digits",
	} {
		ref, err := Parse(given)
		if err == nil && ref.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s is %s, %v; want %s", given, ref, err, want)
		}
	}
}

func TestOnlyThisMachineIsLoopback(t *testing.T) {
	for host, want := range map[string]bool{
		"localhost": true, "localhost:5000": true, "127.8.0.1:5000": true, "[::1]:5000": true,
		"localhost.example.com": false, "127.0.0.1.example.com": false, "192.0.2.1:5000": false, "registry:5000": false,
	} {
		if (Reference{Registry: host}).isLoopback() != want {
			t.Errorf("%s: want %t", host, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("oci://ghcr.io/a/b:1@" + someDigest)
	f.Add("docker.io/a:1")
	f.Fuzz(func(t *testing.T, s string) {
		ref, err := Parse(s)
		if err != nil {
			return
		}
		if again, err := Parse(ref.String()); err != nil || again != ref || !HasForm(ref.String()) {
			t.Errorf("%q is %s, which is %s, %v", s, ref, again, err)
		}
	})
}
