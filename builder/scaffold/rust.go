package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/toolchain"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/sdk"
)

const (
	rustTarget = "wasm32-wasip2"
	// rustWithoutShim is the first minor version of Rust in which tokio can accept connections.
	rustWithoutShim = 97
	shimFile        = "wasmatrix-shim.rs"

	serverCrates = "axum warp poem hyper hyper-util tiny_http salvo actix-web rocket wstd spin-sdk"
	tokioCrates  = "tokio axum warp poem hyper-util salvo"
	sqliteCrates = "rusqlite libsqlite3-sys"
)

// IsRustProject reports whether a directory has a Cargo project, and neither an app file nor a
// server in Go or Node.js.
func IsRustProject(dir string) bool {
	p := &project{dir: dir}
	if !p.has(cargoFile) || slices.ContainsFunc(appFiles, p.has) || IsGoProject(dir) || hasNodeServer(dir) {
		return false
	}
	crates, _ := p.readCrates() // readRustProject reports it
	return !hasPackages(dir) || slices.ContainsFunc(crates, func(c crate) bool { return c.usesAny(serverCrates) })
}

func readRustProject(p project, choices Choices) (*project, error) {
	crates, err := p.readCrates()
	if err != nil {
		return nil, err
	}
	t, err := p.chooseTarget(crates, choices)
	if err != nil {
		return nil, err
	}
	p.isWASI, p.isHandler = true, t.handler
	p.server = program{module: "target/" + rustTarget + "/release/" + t.name + ".wasm", dir: "/"}
	t.enable(t.features...)
	p.watched = []string{cargoFile}
	for _, c := range crates {
		for _, name := range []string{"src", cargoFile, "build.rs", "templates", "wit"} {
			p.watched = append(p.watched, path.Join(c.dir, name))
		}
	}
	p.watched = only(slices.Compact(slices.Sorted(slices.Values(p.watched))), p.has)
	if err := p.buildWithCargo(t, len(crates) > 1 || t.dir != ".", choices.RustVersion); err != nil {
		return nil, err
	}
	for _, name := range []string{"static", "public", "assets", "templates", "migrations"} {
		for _, dir := range only(slices.Compact([]string{name, path.Join(t.dir, name)}), p.isDir) {
			p.files = append(p.files, dir+":/"+dir)
		}
	}
	for _, c := range localCrates(t.crate, crates) {
		p.noteRustObstacles(c)
		for name, features := range c.uses {
			p.imports += fmt.Sprintf("%q %q ", strings.TrimPrefix(name, "tokio-"), features)
		}
	}
	if len(findDockerfiles(p.dir)) > 0 {
		p.notef("init doesn't read the Dockerfile of a Rust project: compare its variables, arguments and files with wasmatrix.yaml")
	}
	if t.handler {
		return &p, nil
	}
	p.EnvFiles = only([]string{".env"}, p.has)
	if err := p.takeDotEnv(); err != nil {
		return nil, err
	}
	return &p, p.takeData(nil, func(dir string) bool { return overlaps(p.watched, dir) })
}

func (p *project) chooseTarget(crates []crate, choices Choices) (cargoTarget, error) {
	var all []cargoTarget
	for n := range crates {
		all = append(all, p.targets(&crates[n])...)
	}
	namesOf := func(some []cargoTarget) (names []string) {
		for _, t := range some {
			names = append(names, t.name)
		}
		return names
	}
	if len(all) == 0 {
		return cargoTarget{}, invalid("Cargo.toml describes only libraries, so nothing was created; " +
			"run init in the directory of a program, or start with `wasmatrix init --template axum NEW`")
	}
	likely := prefer(all, func(t cargoTarget) bool { return t.usesAny(serverCrates) })
	isDefault := func(t cargoTarget) bool { return t.name == cmp.Or(t.Package.DefaultRun, t.Package.Name) }
	if main := only(likely, isDefault); len(main) == 1 {
		likely = main
	}
	chosen := choices.Module
	switch {
	case chosen == "" && len(likely) == 1:
		return likely[0], nil
	case chosen == "" && choices.Ask != nil:
		chosen = choices.Ask(namesOf(likely))
	}
	n := slices.IndexFunc(all, func(t cargoTarget) bool { return t.name == chosen })
	if n < 0 {
		return cargoTarget{}, invalid("choose the server with --program NAME; the Cargo project has %s",
			strings.Join(namesOf(all), ", "))
	}
	return all[n], nil
}

// localCrates returns a package, and those of the project that it uses.
func localCrates(main *crate, all []crate) []*crate {
	found := []*crate{main}
	for n := 0; n < len(found); n++ {
		for at := range all {
			if c := &all[at]; found[n].usesAny(c.Package.Name) && !slices.Contains(found, c) {
				found = append(found, c)
			}
		}
	}
	return found
}

// These match the versions in a Cargo.lock that don't build for WASI 0.2.
var (
	oldTokio  = regexp.MustCompile(`name = "tokio"\s+version = "1\.([0-4]?\d|50)\.`)
	oldSQLite = regexp.MustCompile(`name = "libsqlite3-sys"\s+version = "0\.([0-2]?\d|30)\.`)
)

// buildWithCargo sets the build. It changes none of the project's files.
func (p *project) buildWithCargo(t cargoTarget, isMember bool, version int) error {
	args := []string{"cargo", "build", "--release", "--target", rustTarget, "--target-dir", "target"}
	if isMember {
		args = append(args, "--package", t.Package.Name)
	}
	if t.isLibrary {
		args = append(args, "--lib")
	} else {
		args = append(args, "--bin", t.name)
	}
	if len(t.features) > 0 {
		args = append(args, "--features", strings.Join(t.features, ","))
	}
	lock, _ := textfile.Read(p.local("Cargo.lock")) // it may not exist yet
	locks := func(name string) bool { return strings.Contains(string(lock), `name = "`+name+`"`) }
	hasTokio := !t.handler && (t.usesAny(tokioCrates) || locks("mio"))
	if hasTokio {
		args = append(args, "--config", "target."+rustTarget+`.rustflags=["--cfg","tokio_unstable"]`)
	}
	if hasTokio && oldTokio.Match(lock) {
		p.notef("tokio has no sockets for WASI before version 1.51: run `cargo update tokio`")
	}
	if oldSQLite.Match(lock) {
		p.notef("libsqlite3-sys doesn't build for WASI before version 0.31: update it, or use rusqlite 0.33 or later")
	}
	if t.usesAny(sqliteCrates) || locks("libsqlite3-sys") {
		p.Needs = toolchain.CForWASI
	}
	if p.Needs != "" || locks("cc") || len(lock) == 0 { // any crate may have code in C
		args = append(args, "--config", `env.CFLAGS_wasm32_wasip2="-isystem `+toolchain.DebianHeaders+`"`)
	}
	if hasTokio && version < rustWithoutShim {
		shim, err := sdk.RustShim.ReadFile("rust/shim/src/lib.rs")
		if err != nil {
			return err
		}
		p.create(shimFile, string(shim))
		p.builds = append(p.builds, buildLine{dir: ".", text: "rustc --edition 2021 -O --crate-type lib --crate-name shim --emit obj " +
			"--target " + rustTarget + " --out-dir target " + shimFile})
		args[1] = "rustc"
		args = append(args, "--", "-Clink-arg=target/shim.o", "-Clink-arg=--wrap=fcntl")
		p.notef("the build links %s, without which tokio drops each connection before Rust 1.%d", shimFile, rustWithoutShim)
	}
	p.builds = append(p.builds, buildLine{dir: ".", text: shellLine(args)})
	return nil
}

const (
	noBuild   = "doesn't build for WASI: "
	useAxum   = noBuild + "use axum, warp or poem"
	hasNoTLS  = "needs a TLS library in C by default, which " + noBuild + "send requests through the node, with the crate wasip2"
	noThreads = "needs a thread, and aborts the server: "
)

// rustObstacles has advice for crates, or for one of their features.
var rustObstacles = []struct{ name, feature, advice string }{
	{"actix-web", "", useAxum},
	{"rocket", "", useAxum},
	{"reqwest", "", hasNoTLS}, {"ureq", "", hasNoTLS}, {"native-tls", "", hasNoTLS}, {"openssl", "", hasNoTLS},
	{"sqlx", "sqlite", noBuild + "use rusqlite or diesel"},
}

// rustTraps has advice for code that compiles, and fails when it runs.
var rustTraps = []struct {
	code   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`#\[tokio::main\]|flavor\s*=\s*"multi_thread"|new_multi_thread\(|\bRuntime::new\(`),
		noThreads + `use #[tokio::main(flavor = "current_thread")], or Builder::new_current_thread`},
	{regexp.MustCompile(`\b(spawn_blocking|block_in_place)\(`), noThreads + "call the function directly"},
	{regexp.MustCompile(`\btokio::fs\b`), noThreads + "use std::fs"},
	{regexp.MustCompile(`\bServe(Dir|File)::new|\bwarp::fs::\w+|\bStaticFiles?Endpoint::new`),
		noThreads + "serve the files with a component that has `static`"},
	{regexp.MustCompile(`\bthread::spawn\(`), noThreads + "use tokio::spawn"},
	{regexp.MustCompile(`\bsignal::(ctrl_c|unix)\b`), noBuild + "remove it; the process ends after its last request"},
	{regexp.MustCompile(`\bCommand::new\("`), "fails, because a guest can't start programs"},
}

// noteRustObstacles names what won't work in a package, before any build.
func (p *project) noteRustObstacles(c *crate) {
	for _, o := range rustObstacles {
		switch features, uses := c.uses[o.name]; {
		case uses && o.feature == "":
			p.notef("%s %s", o.name, o.advice)
		case slices.Contains(features, o.feature):
			p.notef("the feature %s of %s %s", o.feature, o.name, o.advice)
		}
	}
	if features, uses := c.uses["rusqlite"]; uses && !c.usesAny("libsqlite3-sys") &&
		!slices.ContainsFunc(features, func(f string) bool { return strings.HasPrefix(f, "bundled") || f == unknownFeatures }) {
		p.notef("rusqlite needs its feature bundled, because WASI has no libsqlite3")
	}
	if slices.Contains(c.uses["diesel"], "sqlite") && !c.usesAny(sqliteCrates) {
		p.notef("diesel needs the crate libsqlite3-sys with its feature bundled, because WASI has no libsqlite3")
	}
	found := map[string]bool{}
	err := fs.WalkDir(os.DirFS(p.dir), path.Join(c.dir, "src"), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || path.Ext(name) != ".rs" {
			return err
		}
		text, err := textfile.Read(p.local(name))
		p.noteRustTraps(name, string(text), found)
		return err
	})
	if err != nil {
		p.notef("can't look for code that needs threads: %s", err)
	}
}

// noteRustTraps names the first place of each trap. found has the advice that was given.
func (p *project) noteRustTraps(name, source string, found map[string]bool) {
	for n, line := range strings.Split(source, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "//") {
			continue
		}
		for _, trap := range rustTraps {
			if code := trap.code.FindString(line); code != "" && !found[trap.advice] {
				found[trap.advice] = true
				p.notef("%s:%d: %s %s", name, n+1, strings.TrimRight(code, `("`), trap.advice)
			}
		}
	}
}
