package deploy

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func TestGuestGetsSingleFilesAndEmptyDirectories(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "a"), []byte("A"), 0o600),
		os.Symlink("a", filepath.Join(dir, "link"))); err != nil {
		t.Fatal(err)
	}
	for settings, want := range map[string]string{
		`files: a`:                       "/a=A",
		`files: ["a:/etc/b", "a:/etc/"]`: "/etc/b=A /etc/a=A",
		`files: link`:                    "/link=A",
		`mkdir: [/x/y, /../z], files: a`: "/x= /x/y= /z= /a=A",
		`mkdir: x`:                       `mkdir "x": must be an absolute path, such as /data`,
		`build-tags: x`:                  "build-tags needs the directory of a Go program as the module",
	} {
		if got := mounted(t, dir, settings); got != want {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
	}
}

// mounted returns the paths and contents that a component's guest gets, or the error.
func mounted(t *testing.T, dir, settings string) string {
	t.Helper()
	file, err := appfile.Parse("f", []byte("{app: a, components: {b: {module: m.wasm, "+settings+"}}}"),
		appfile.Options{Settings: Settings(), Similar: usage.Similar, Lookup: os.LookupEnv})
	if err != nil {
		t.Fatal(err)
	}
	c, err := (&Source{File: file, dir: dir}).component(file.Components[0], io.Discard)
	if err != nil {
		return err.Error()
	}
	packed, err := upload.Pack(&client.Client{IO: output.IO{Err: io.Discard}}, c.request)
	if err != nil {
		t.Fatal(err)
	}
	defer upload.CloseAll(packed)
	var all []string
	for n, mount := range c.request.Spec.GetFiles() {
		archive := tar.NewReader(io.NewSectionReader(packed[n].File, 0, packed[n].Size))
		for header, err := archive.Next(); err == nil; header, err = archive.Next() {
			content, _ := io.ReadAll(archive)
			all = append(all, path.Join(mount.GetPath(), header.Name)+"="+string(content))
		}
	}
	return strings.Join(all, " ")
}
