//go:build all

package deploy

import (
	"bytes"
	"debug/buildinfo"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var dist = flag.String("dist", "", "`DIR` of the release to test; set by make package")

func TestInstallScriptInstallsUpgradesAndUninstalls(t *testing.T) {
	archive := released(t, "wasmatrix_*_linux_amd64.tar.gz")
	root := t.TempDir()
	said := install(t, root, "--systemd", archive)
	if !strings.Contains(said, "as /usr/local/bin/wasmatrix") {
		t.Errorf("install.sh printed %q", said)
	}
	want := []string{
		"etc/systemd/system/wasmatrix.service",
		"etc/wasmatrix/wasmatrix.yaml",
		"usr/local/bin/wasmatrix",
		"usr/local/share/bash-completion/completions/wasmatrix",
		"usr/local/share/doc/wasmatrix/CHANGELOG.md",
		"usr/local/share/doc/wasmatrix/LICENSE",
		"usr/local/share/doc/wasmatrix/README.md",
		"usr/local/share/fish/vendor_completions.d/wasmatrix.fish",
		"usr/local/share/man/man1/wasmatrix-*.1",
		"usr/local/share/man/man1/wasmatrix.1",
		"usr/local/share/wasmatrix/THIRD_PARTY_NOTICES",
		"usr/local/share/wasmatrix/installed",
		"usr/local/share/zsh/site-functions/_wasmatrix",
	}
	if got := tree(t, root); !slices.Equal(got, want) {
		t.Errorf("installed files:\n%s", strings.Join(got, "\n"))
	}
	unit := read(t, filepath.Join(root, "etc/systemd/system/wasmatrix.service"))
	if !strings.Contains(unit, "\nExecStart=/usr/local/bin/wasmatrix agent") {
		t.Errorf("the unit starts another binary:\n%s", unit)
	}
	runs(t, filepath.Join(root, "usr/local/bin/wasmatrix"))

	// An upgrade keeps the configuration, and removes files that the new version doesn't have.
	write(t, filepath.Join(root, "etc/wasmatrix/wasmatrix.yaml"), "voters: 5\n")
	manifest := filepath.Join(root, "usr/local/share/wasmatrix/installed")
	write(t, manifest, read(t, manifest)+"/usr/local/share/doc/wasmatrix/OLD\n")
	write(t, filepath.Join(root, "usr/local/share/doc/wasmatrix/OLD"), "from the old version")
	before := fileID(t, filepath.Join(root, "usr/local/bin/wasmatrix"))
	install(t, root, archive) // also upgrades the unit, without --systemd
	if got := tree(t, root); !slices.Equal(got, want) {
		t.Errorf("files after the upgrade:\n%s", strings.Join(got, "\n"))
	}
	if config := read(t, filepath.Join(root, "etc/wasmatrix/wasmatrix.yaml")); config != "voters: 5\n" {
		t.Errorf("after an upgrade the configuration is %q", config)
	}
	if os.SameFile(before, fileID(t, filepath.Join(root, "usr/local/bin/wasmatrix"))) {
		t.Error("the old binary was overwritten in place, while a node may be running it")
	}

	install(t, root, "--uninstall")
	if got := tree(t, root); !slices.Equal(got, []string{"etc/wasmatrix/wasmatrix.yaml"}) {
		t.Errorf("files after the uninstallation:\n%s", strings.Join(got, "\n"))
	}
}

func TestInstallScriptDownloadsAndVerifies(t *testing.T) {
	archive := released(t, "wasmatrix_*_linux_amd64.tar.gz")
	if _, err := exec.LookPath("curl"); err != nil {
		program(t, "wget")
	}
	version := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(archive), "wasmatrix_"), "_linux_amd64.tar.gz")
	releases := http.NewServeMux()
	releases.Handle("/v"+version+"/", http.StripPrefix("/v"+version+"/", http.FileServer(http.Dir(*dist))))
	server := httptest.NewServer(releases)
	defer server.Close()
	root := t.TempDir()
	install(t, root, "--from", server.URL, "--prefix", "/opt/wasmatrix", version)
	runs(t, filepath.Join(root, "opt/wasmatrix/bin/wasmatrix"))

	other := filepath.Join(t.TempDir(), filepath.Base(archive))
	write(t, other, read(t, archive)+"!")
	checksums := filepath.Join(*dist, "checksums.txt")
	for name, args := range map[string][]string{
		"checksum mismatch":        {"--checksums", checksums, other},
		"can't verify the archive": {other},
		"could not download":       {"--from", server.URL, "9.9.9"},
		"is not a file":            {"newest"},
		"must be an absolute path": {"--prefix", "here", archive},
		"no installation found":    {"--uninstall"},
	} {
		root := t.TempDir()
		said, err := script(root, args...)
		if err == nil || !strings.Contains(said, name) {
			t.Errorf("%v: %v, with the output %q", args, err, said)
		}
		if got := tree(t, root); len(got) > 0 {
			t.Errorf("%v left files behind: %v", args, got)
		}
	}
}

func TestShellScriptsAreClean(t *testing.T) {
	shellcheck := program(t, "shellcheck")
	scripts := []string{"../scripts/install.sh", "../scripts/lint-templates.sh", "../e2e/testdata/systemd.sh",
		"../builder/scaffold/_templates/static/test.sh", "../builder/scaffold/_templates/pocketbase/test.sh", "../.ci/run"}
	for _, file := range files(t) {
		if filepath.Ext(file) == ".sh" {
			scripts = append(scripts, file)
		}
	}
	if said, err := exec.Command(shellcheck, scripts...).CombinedOutput(); err != nil {
		t.Errorf("shellcheck: %v\n%s", err, said)
	}
}

func TestDebianPackageInstallsUpgradesAndKeepsDataUntilPurged(t *testing.T) {
	dpkg := program(t, "dpkg")
	deb := released(t, "wasmatrix_*_amd64.deb")
	if os.Geteuid() != 0 {
		t.Skip("dpkg installs for root only: the package was not installed")
	}
	root := t.TempDir()
	for _, dir := range []string{"var/lib/dpkg/info", "var/lib/dpkg/updates"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(root, "var/lib/dpkg/status"), "")
	do := func(args ...string) string {
		t.Helper()
		// The package's scripts use DPKG_ROOT, so the root needs no shell.
		cmd := exec.Command(dpkg, append([]string{"--root=" + root, "--force-script-chrootless"}, args...)...)
		said, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("dpkg %v: %v\n%s", args, err, said)
		}
		return string(said)
	}
	installed := func() []string {
		return slices.DeleteFunc(tree(t, root), func(path string) bool {
			return strings.HasPrefix(path, "var/lib/dpkg/") || path == "var/log/dpkg.log"
		})
	}
	if said := do("--install", deb); !strings.Contains(said, "systemctl enable --now wasmatrix") {
		t.Errorf("the output doesn't say how to start the node:\n%s", said)
	}
	want := []string{
		"etc/wasmatrix/wasmatrix.yaml",
		"usr/bin/wasmatrix",
		"usr/lib/systemd/system/wasmatrix.service",
		"usr/share/bash-completion/completions/wasmatrix",
		"usr/share/doc/wasmatrix/CHANGELOG.md",
		"usr/share/doc/wasmatrix/copyright",
		"usr/share/fish/vendor_completions.d/wasmatrix.fish",
		"usr/share/man/man1/wasmatrix-*.1",
		"usr/share/man/man1/wasmatrix.1",
		"usr/share/wasmatrix/THIRD_PARTY_NOTICES",
		"usr/share/wasmatrix/wasmatrix.schema.json",
		"usr/share/zsh/vendor-completions/_wasmatrix",
	}
	if got := installed(); !slices.Equal(got, want) {
		t.Errorf("installed files:\n%s", strings.Join(got, "\n"))
	}
	runs(t, filepath.Join(root, "usr/bin/wasmatrix"))

	config := filepath.Join(root, "etc/wasmatrix/wasmatrix.yaml")
	write(t, config, "voters: 5\n")
	data := filepath.Join(root, "var/lib/private/wasmatrix/node-id")
	write(t, data, "who I am")
	if said := do("--install", deb); strings.Contains(said, "enable") {
		t.Errorf("an upgrade prints the instructions for a first installation:\n%s", said)
	}
	if got := read(t, config); got != "voters: 5\n" {
		t.Errorf("after an upgrade the configuration is %q", got)
	}
	do("--remove", "wasmatrix")
	if got := installed(); !slices.Equal(got, []string{"etc/wasmatrix/wasmatrix.yaml", "var/lib/private/wasmatrix/node-id"}) {
		t.Errorf("files after the removal:\n%s", strings.Join(got, "\n"))
	}
	do("--purge", "wasmatrix")
	if got := installed(); len(got) > 0 {
		t.Errorf("files after the purge:\n%s", strings.Join(got, "\n"))
	}
}

func TestDebianPackageUpgradesThePreviousReleaseAndRunsTheFirstApp(t *testing.T) {
	root, deb := t.TempDir(), released(t, "wasmatrix_*_amd64.deb")
	if said, err := exec.Command(program(t, "dpkg-deb"), "--extract", deb, root).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	old, err := rig.BuildRevision("08e7be56", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir()) // the package must not need the source
	n := old.Form(t, 1).Any()
	n.JSON(new(any), "sql", "--timeout", "1m", "shop", "CREATE TABLE t AS SELECT 'stored by 0.7' AS text")
	if code := n.Leave(time.Minute); code != 0 {
		t.Errorf("0.7 exited with code %d", code)
	}
	binary := filepath.Join(root, "usr/bin/wasmatrix")
	n.Install(rig.Product{Node: binary, Client: binary})
	n.Restart()
	if r := n.CLI("sql", "--timeout", "1m", "shop", "SELECT * FROM t"); !strings.Contains(r.Stdout, "stored by 0.7") {
		t.Errorf("%+v", r)
	}
	if said, err := exec.Command(binary, "init", "notes").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	app, err := filepath.Abs("notes")
	if err != nil {
		t.Fatal(err)
	}
	n.JSON(new(any), "deploy", "--timeout", "10m", app)
	for _, path := range []string{"/", "/api/notes"} {
		resp, err := http.Get("http://" + n.Ingress() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s %s, %v", path, resp.Status, body, err)
		}
	}
}

func TestDeployedConfigurationsAreValid(t *testing.T) {
	archive := released(t, "wasmatrix_*_linux_amd64.tar.gz")
	binary := filepath.Join(t.TempDir(), "wasmatrix")
	unpack(t, archive, binary)
	var data struct {
		WriteFiles []struct{ Content string } `yaml:"write_files"`
	}
	parseYAML(t, "cloud-init/user-data.yaml", &data)
	fromCloudInit := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	write(t, fromCloudInit, data.WriteFiles[0].Content)
	for _, file := range []string{"wasmatrix.yaml", fromCloudInit} {
		check := exec.Command(binary, "agent", "--config", file, "--advertise", "10.0.0.7", "--check-config")
		if output, err := check.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", file, err, output)
		}
	}
}

func TestReleaseHasASBOMAndChecksums(t *testing.T) {
	sums := read(t, filepath.Join(filepath.Dir(released(t, "checksums.txt")), "checksums.txt"))
	for _, pattern := range []string{"*_linux_amd64.tar.gz", "*_amd64.deb", "*.x86_64.rpm", "*_linux_amd64.cdx.json"} {
		if name := filepath.Base(released(t, pattern)); !strings.Contains(sums, "  "+name+"\n") {
			t.Errorf("checksums.txt has no %s", name)
		}
	}
	sbom := read(t, released(t, "*_linux_amd64.cdx.json"))
	if !strings.Contains(sbom, `"pkg:golang/github.com/tetratelabs/wazero@v1.`) || strings.Contains(sbom, ".patched") {
		t.Error("the SBOM doesn't list wazero with its name and version")
	}
}

func TestArchiveHasNoSource(t *testing.T) {
	names, err := exec.Command("tar", "-tzf", released(t, "*_linux_amd64.tar.gz")).CombinedOutput()
	if err != nil || bytes.Contains(names, []byte(".go\n")) {
		t.Errorf("%v\n%s", err, names)
	}
}

// released returns the path of a file in the release. It skips the test if there is no release.
func released(t *testing.T, pattern string) string {
	t.Helper()
	if *dist == "" {
		t.Skip("needs a release: run make package")
	}
	found, err := filepath.Glob(filepath.Join(*dist, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s in %s: %v, %v", pattern, *dist, found, err)
	}
	return found[0]
}

// install runs install.sh with DESTDIR set to root.
func install(t *testing.T, root string, args ...string) string {
	t.Helper()
	said, err := script(root, args...)
	if err != nil {
		t.Fatalf("install.sh %v: %v\n%s", args, err, said)
	}
	return said
}

func script(root string, args ...string) (string, error) {
	cmd := exec.Command("sh", append([]string{"../scripts/install.sh"}, args...)...)
	cmd.Env = append(os.Environ(), "DESTDIR="+root)
	said, err := cmd.CombinedOutput()
	return string(said), err
}

func runs(t *testing.T, binary string) {
	t.Helper()
	said, err := exec.Command(binary, "version").CombinedOutput()
	if err != nil || !bytes.HasPrefix(said, []byte("wasmatrix v")) || !bytes.Contains(said, []byte("with patched wazero")) {
		t.Errorf("%s version: %v, %q", binary, err, said)
	}
	if !bytes.Contains(said, []byte("QuickJS-NG")) || bytes.Contains(said, []byte("older")) {
		t.Errorf("%s lacks the current engine for JavaScript: %q", binary, said)
	}
	printsNotices(t, exec.Command(binary, "licenses"), binary)
}

// printsNotices checks that a command names each module that is linked into a binary.
func printsNotices(t *testing.T, licenses *exec.Cmd, binary string) {
	t.Helper()
	said, err := licenses.CombinedOutput()
	if err != nil {
		t.Fatalf("licenses: %v\n%s", err, said)
	}
	info, err := buildinfo.ReadFile(binary)
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("%s lists no modules: %v", binary, err)
	}
	for _, module := range info.Deps {
		if !bytes.Contains(said, []byte("\n"+module.Path+"@"+module.Version+"\n")) {
			t.Errorf("the notices of %s lack %s", binary, module.Path)
		}
	}
}

// page matches the manual page of a command.
var page = regexp.MustCompile(`/man1/wasmatrix-[a-z-]+\.1$`)

// tree returns all files in a directory. The manual pages of all commands are combined into one
// entry.
func tree(t *testing.T, root string) []string {
	t.Helper()
	all := []string{}
	err := filepath.WalkDir(root, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		path, err = filepath.Rel(root, page.ReplaceAllString(path, "/man1/wasmatrix-*.1"))
		all = append(all, path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(all)
}

func fileID(t *testing.T, path string) os.FileInfo {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}
