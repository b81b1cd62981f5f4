package upload

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// newProject returns the request for an empty project with the module dist/main.js.
func newProject(t *testing.T) *spec.Request {
	t.Helper()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir())
	dir := t.TempDir()
	req := &spec.Request{Project: dir, Module: filepath.Join(dir, "dist", "main.js"), Spec: &pb.InstanceSpec{}}
	writeTo(t, req, "dist/main.js", "")
	return req
}

// writeTo gives files, whose names are separated by spaces, a content.
func writeTo(t *testing.T, req *spec.Request, names, content string) {
	t.Helper()
	for name := range strings.FieldsSeq(names) {
		name = filepath.Join(req.Project, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func mustPack(t *testing.T, req *spec.Request) []*File {
	t.Helper()
	packed, err := Pack(&client.Client{IO: output.IO{Err: io.Discard}}, req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { CloseAll(packed) })
	return packed
}

func TestProjectTravelsWithoutSecretsDataAndIgnoredFiles(t *testing.T) {
	req := newProject(t)
	const want = "dist/main.js docs/api.md views/a.md node_modules/p/dist/a.log"
	writeTo(t, req, want+` .env .env.local views/.env prod.env .git/config node_modules/p/.env node_modules/big/a vars
		.next/cache/webpack/a a.md docs/b.md views/b.log dist/key uploads/a data-wal new.db`, "")
	writeTo(t, req, "data", "SQLite format 3\x00")
	writeTo(t, req, ".dockerignore", ".*ignore\nnode_modules\n**/dist\ndist/key\n*.md\n**/*.log\r\n./docs/\n!docs/api.md\n!.env")
	writeTo(t, req, projectIgnoreFile, "uploads/*\nnode_modules/big")
	req.Private = []string{filepath.Join(req.Project, "vars")}
	wantPacked(t, req, want)
}

func TestOmitDevLeavesOutWhatOnlyDevelopmentNeeds(t *testing.T) {
	req := newProject(t)
	for dir, manifest := range map[string]string{
		".": "\ufeff" + `{"dependencies": {"web": "1", "linked": "1", "away": "1"},
			"devDependencies": {"@a/tool": "1", "pg": "1"}}`,
		"api":              `{"optionalDependencies": {"fast": "1", "absent": "1"}, "devDependencies": {"lint": "1"}}`,
		"node_modules/web": `{"dependencies": {"both": "2"}, "peerDependencies": {"pg": "1"}, "devDependencies": {"lint": "1"}}`,

		"node_modules/web/node_modules/both":       `{"dependencies": {"web": "1"}}`,
		"node_modules/.pnpm/l/node_modules/linked": `{"dependencies": {"beside": "1"}}`,
		"node_modules/.pnpm/l/node_modules/beside": "{}",

		"node_modules/@a/tool": `{"dependencies": {"both": "1", "web": "1", "linked": "1", "fast": "1", "used": "1"}}`,
		"node_modules/both":    "{}", "node_modules/fast": "{}", "node_modules/lint": "{}", "node_modules/pg": "{}",
		"node_modules/unnamed": `{"dependencies": {"used": "1"}}`, "node_modules/used": "{}",
		"node_modules/@next/swc-linux-x64-gnu": "{}", "node_modules/@img/sharp-libvips-linux-x64": "{}",
		"node_modules/@img/other": "{}",
	} {
		writeTo(t, req, dir+"/package.json", manifest)
	}
	modules := filepath.Join(req.Project, "node_modules")
	if err := errors.Join(os.Symlink(".pnpm/l/node_modules/linked", modules+"/linked"),
		os.Symlink(t.TempDir(), modules+"/away")); err != nil {
		t.Fatal(err)
	}
	wantWithout := func(want string) {
		t.Helper()
		p, err := readProject(req.Project, req.Module, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		all := slices.Clone(p.packages)
		p.omitDevelopment()
		var got []string
		for _, f := range all {
			if f.mode.IsRegular() && !slices.Contains(p.packages, f) {
				got = append(got, strings.TrimSuffix(strings.TrimPrefix(f.name, "node_modules/"), "/package.json"))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("it leaves out %s, want %s", got, want)
		}
	}
	wantWithout("@a/tool @img/sharp-libvips-linux-x64 @next/swc-linux-x64-gnu both lint")
	writeTo(t, req, "node_modules/@a/tool/bin/cli.js", "")
	req.Module = modules + "/@a/tool/bin/cli.js"
	wantWithout("@img/sharp-libvips-linux-x64 @next/swc-linux-x64-gnu lint")
}

func TestOmitDevIsASetting(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, "package.json node_modules/tool/a.txt", `{"devDependencies": {"tool": "1"}}`)
	wantPacked(t, req, "dist/main.js package.json node_modules/tool/a.txt")
	req.OmitDev = true
	wantPacked(t, req, "dist/main.js package.json")
}

// wantPacked compares the names of all packed files, and checks that none has the secret sesame.
func wantPacked(t *testing.T, req *spec.Request, want string) {
	t.Helper()
	var got []string
	for _, file := range mustPack(t, req) {
		image, err := files.Open(file, file.Size)
		if err != nil {
			t.Fatal(err)
		}
		got = slices.AppendSeq(got, image.Names())
		if text, err := os.ReadFile(file.Name()); err != nil || strings.Contains(string(text), "sesame") {
			t.Errorf("a secret may be in %s: %v", got, err)
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyBuildsAndPackagesEscapeDockersRules(t *testing.T) {
	for _, c := range []struct{ rules, module, kept, dropped string }{
		{"* !package.json !src/*.js", "src/index.js", "package.json src/index.js src/node_modules/a", "src/key src/b/c.js"},
		{"dist/* !dist/.gitkeep **/*.map", "dist/main.js", "dist/a/b.js dist/main.js", "dist/a.map"},
		{"dist/**", "dist/src/a.js", "dist/main.js dist/src/a.js", ""},
		{"* !*/src", "api/out/a.js", "api/out/a.js api/out/b.js api/src/a", "api/key web/node_modules/a"},
		{"secret**.json **/**.pem", "dist/main.js", "dist/main.js", "secret.json secrets.json key.pem a/key.pem"},
	} {
		req := newProject(t)
		req.Module = filepath.Join(req.Project, c.module)
		writeTo(t, req, c.kept+" "+c.dropped, "")
		writeTo(t, req, ".dockerignore", strings.ReplaceAll(".dockerignore "+c.rules, " ", "\n"))
		wantPacked(t, req, c.kept)
	}
}

func TestSecretsStayBehindUnderOtherNames(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, `a/live .env~ .env-prod .env_backup a.env.bak .dev.vars.production .yarnrc.yml
		state/n/dev-join-token state/n/a/key`, "PIN=sesame")
	writeTo(t, req, "prod.env.js", "")
	if err := os.Symlink("../a/live", filepath.Join(req.Project, "dist", ".env")); err != nil {
		t.Fatal(err)
	}
	wantPacked(t, req, "dist/main.js prod.env.js")
}

func TestEnvFileIsEmptyIfTheGuestGetsItsVariables(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, ".env .env.dist config/a.env vars", "PIN=sesame\nMODE=a\nNONE=")
	writeTo(t, req, ".env.local", "PIN=sesame\nLOST=1")
	req.Private = []string{filepath.Join(req.Project, "vars")}
	req.Spec.Secrets, req.Spec.Env = map[string]string{"PIN": "pin"}, map[string]string{"MODE": ""}
	wantPacked(t, req, "dist/main.js .env config/a.env vars")
}

func TestReplacedSourceHasNoTranslation(t *testing.T) {
	req, other := newProject(t), newProject(t)
	writeTo(t, req, "a.js b.js dist/main.js", "export {}")
	req.Directories = []spec.Directory{{Dir: other.Module, Path: "/app", Name: "a.js"}, {Dir: other.Project, Path: "/app"}}
	wantPacked(t, req, "a.js b.js dist/main.js app/b.js a.js dist/main.js")
}

func TestUnchangedPackagesAreOnlyPackedForANodeThatLacksThem(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, "node_modules/p/a.mjs", "export default 1")
	first := mustPack(t, req)
	writeTo(t, req, "dist/main.js", "export {}")
	for n, file := range mustPack(t, req) {
		if isOwn := n < 2; (file.File != nil) != isOwn || (file.Hash != first[n].Hash) != isOwn {
			t.Errorf("part %d is %+v, after %+v", n, file, first[n])
		}
		if err := file.packLate(); err != nil || file.File == nil {
			t.Errorf("part %d wasn't packed: %v", n, err)
		}
	}
	writeTo(t, req, "node_modules/p/a.mjs", "export default 22")
	if last := mustPack(t, req); last[2].Hash == first[2].Hash || last[3].Hash == first[3].Hash {
		t.Error("a changed package has its old hash")
	}
}

func TestLargeProjectIsSplitIntoPartsThatFit(t *testing.T) {
	all := []projectFile{{name: "a", size: MaxModule / 2}, {name: "b"}, {name: "c", size: MaxModule / 2}}
	if parts := split(all); len(parts) != 2 || !slices.Equal(slices.Concat(parts...), all) {
		t.Errorf("got %v", parts)
	}
}

func TestMemberOfAWorkspaceHasItsOwnIgnoreFile(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, "apps/api/uploads/a apps/api/kept apps/api/key.pem apps/web/a uploads/a", "")
	writeTo(t, req, "apps/api/.dockerignore", "*.pem\n.dockerignore")
	writeTo(t, req, "apps/api/.wasmatrixignore", "/uploads\n../web\n.wasmatrixignore")
	p, err := readProject(req.Project, req.Module, "/app/apps/api", nil)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range p.own {
		names = append(names, f.name)
	}
	if got := strings.Join(names, " "); got != "apps apps/api apps/api/kept dist dist/main.js uploads uploads/a" {
		t.Errorf("got %s", got)
	}
}

func TestOnlyAnotherWorkingDirectoryNeedsANewNode(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, "member/package.json", "{}")
	for _, c := range []struct{ project, pwd, want string }{
		{req.Project, "/app/dist/", "/app/dist"}, {req.Project, "/", "/"}, {req.Project, "/app", ""}, {req.Project, "", ""},
		{req.Project, "/app/member", ""}, {req.Project, "sesame", ""}, {"", "/app", "/app"}, {"", "/", ""},
	} {
		req.Project, req.Spec = c.project, &pb.InstanceSpec{Process: true, Env: map[string]string{"PWD": c.pwd}}
		file, err := new(Builder).Open(t.Context(), &client.Client{IO: output.IO{Err: io.Discard}}, ProgramFor(req))
		if err != nil {
			t.Fatal(err)
		}
		module, err := io.ReadAll(io.NewSectionReader(file, 0, file.Size))
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		s, err := script.Read(module)
		if got := ProgramFor(req).Workdir; err != nil || got != c.want || s.Settings.FollowsPWD != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestSQLiteFilesThatGitTracksTravelIfTheProcessCanOpenThem(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, "seed/empty.db own.db ignored.db local.db", "SQLite format 3\x00")
	writeTo(t, req, "seed/empty.db-wal", "")
	writeTo(t, req, projectIgnoreFile, "ignored.db\n"+projectIgnoreFile)
	writable := &pb.InstanceSpec{WritableFiles: true, Volume: "/", DatabaseFile: "/app/own.db"}
	req.Spec = writable
	wantPacked(t, req, "dist/main.js") // there is no repository
	for _, args := range [][]string{{"init"}, {"add", "seed/empty.db", "own.db", "ignored.db"}} {
		if out, err := exec.Command("git", append([]string{"-C", req.Project}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	wantPacked(t, req, "dist/main.js seed/empty.db")
	req.Spec = &pb.InstanceSpec{} // an app file of version 0.6
	wantPacked(t, req, "dist/main.js")
	req.Spec, req.Owner = &pb.InstanceSpec{}, writable
	req.Migrated = true
	wantPacked(t, req, "dist/main.js seed/empty.db")
	writable.Volume = "/app/se"
	wantPacked(t, req, "dist/main.js")
	writable.Volume, writable.DatabaseFile = "/", "" // any of them may get the migrations
	wantPacked(t, req, "dist/main.js")
}
