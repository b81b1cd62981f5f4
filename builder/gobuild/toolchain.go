package gobuild

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/modfile"
)

// oldestGo is the first version of Go that compiles the SDK.
const oldestGo = "go1.26"

// toolchain is the go command, as it runs in a program's directory.
type toolchain struct {
	shown     string // the directory, as the user has named it
	scratch   string // a temporary directory
	command   string
	env       []string
	tags      []string                // those of GOFLAGS and of the options
	linking   []string                // flags of the linker, with their quotes
	compiling func(importPath string) // may be nil

	flags      string // GOFLAGS
	goroot     string
	cache      string // of modules
	modulePath string // of the main module
	moduleDir  string
	manifest   string // go.work if there is one, and else go.mod
	vendor     string // the directory of vendored packages, if the build uses it
}

// findGo returns the toolchain for the program in a directory.
func findGo(ctx context.Context, dir, scratch string) (*toolchain, error) {
	command, err := exec.LookPath("go")
	if err != nil {
		return nil, invalid("%s is a Go program, but the command go is not in PATH: install it from https://go.dev/dl", dir)
	}
	t := &toolchain{shown: dir, scratch: scratch, command: command, env: []string{"GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0"}}
	var env struct{ GOVERSION, GOROOT, GOMOD, GOWORK, GOMODCACHE, GOFLAGS string }
	text, err := t.run(ctx, "env", "-json", "GOVERSION", "GOROOT", "GOMOD", "GOWORK", "GOMODCACHE", "GOFLAGS")
	if err == nil {
		err = json.Unmarshal(text, &env)
	}
	if err != nil {
		return nil, t.failed(err)
	}
	if release, _, _ := strings.Cut(env.GOVERSION, " "); version.IsValid(release) && version.Compare(release, oldestGo) < 0 {
		return nil, invalid("building %s needs %s or later, not %s: install the latest release from https://go.dev/dl",
			dir, oldestGo, release)
	}
	if env.GOMOD == "" || env.GOMOD == os.DevNull {
		return nil, invalid("%s has no go.mod, nor has a directory above it: run `go mod init NAME` and `go mod tidy` there", dir)
	}
	if text, err = os.ReadFile(env.GOMOD); err != nil {
		return nil, invalid("build %s: %w", dir, err)
	}
	t.goroot, t.modulePath, t.moduleDir, t.manifest = env.GOROOT, modfile.ModulePath(text), filepath.Dir(env.GOMOD), env.GOMOD
	if env.GOWORK != "" && env.GOWORK != "off" {
		t.manifest = env.GOWORK
	}
	t.flags, t.tags = env.GOFLAGS, tagsIn(strings.Fields(env.GOFLAGS))
	t.vendor = vendorOf(t.manifest, strings.Fields(env.GOFLAGS))
	if t.cache = env.GOMODCACHE; t.inCache(env.GOROOT) {
		return t, t.linkGoroot()
	}
	return t, nil
}

func (t *toolchain) inCache(dir string) bool {
	below, err := filepath.Rel(t.cache, dir)
	return err == nil && filepath.IsLocal(below)
}

// tagsIn returns the build tags among flags of the go command. The last -tags counts.
func tagsIn(flags []string) (tags []string) {
	for _, flag := range flags {
		if list, ok := strings.CutPrefix(strings.TrimLeft(flag, "-"), "tags="); ok {
			tags = strings.Split(list, ",")
		}
	}
	return tags
}

// setVariables makes the linker set some variables. The go command knows quotes, but no escapes.
func (t *toolchain) setVariables(all []string) error {
	for _, variable := range all {
		quote := "'"
		if strings.Contains(variable, quote) {
			quote = `"`
		}
		switch name, _, hasValue := strings.Cut(variable, "="); {
		case !hasValue || !strings.Contains(name, "."):
			return invalid("build-variables: write each as PACKAGE.NAME=VALUE, such as main.version=1.2")
		case strings.Contains(variable, quote):
			return invalid("build-variables: the value of %s has both kinds of quotes, which Go can't pass on; remove one kind", name)
		case strings.Contains(t.flags, "-ldflags"):
			return invalid("build-variables would replace the -ldflags of GOFLAGS; use only one of them")
		}
		t.linking = append(t.linking, "-X", quote+variable+quote)
	}
	return nil
}

func vendorOf(manifest string, flags []string) string {
	dir := filepath.Join(filepath.Dir(manifest), "vendor")
	if _, err := os.Stat(filepath.Join(dir, "modules.txt")); err != nil ||
		slices.Contains(flags, "-mod=mod") || slices.Contains(flags, "-mod=readonly") {
		return ""
	}
	return dir
}

// linkGoroot gives a second path to a toolchain that Go has downloaded. Overlays can't have paths
// in the module cache, where such a toolchain is.
func (t *toolchain) linkGoroot() error {
	link, err := lastingLink(t.goroot)
	if err != nil { // without a cache, the build is only slower
		link = filepath.Join(t.scratch, "goroot")
		err = os.Symlink(t.goroot, link)
	}
	if err != nil {
		return invalid("build %s: %w; allow symbolic links, or install the version of Go that go.mod names", t.shown, err)
	}
	t.goroot, t.command = link, filepath.Join(link, "bin", filepath.Base(t.command))
	t.env = append(t.env, "GOROOT="+link, "GOTOOLCHAIN=local")
	return nil
}

// lastingLink returns a link to a toolchain that is the same in each build. For each new path, Go
// indexes the standard library again, and adds that index to its cache.
func lastingLink(goroot string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	link := filepath.Join(cache, "wasmatrix-toolchains", fmt.Sprintf("%.8x", sha256.Sum256([]byte(goroot))))
	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return "", err
	}
	if err := os.Symlink(goroot, link); err != nil {
		if target, _ := os.Readlink(link); target != goroot { // empty if it is no link
			return "", err
		}
	}
	return link, nil
}

// added returns the import path and the directory of a package that the main module gets.
func (t *toolchain) added(name string) (importPath, dir string) {
	return path.Join(t.modulePath, addedDir, name), filepath.Join(t.moduleDir, addedDir, filepath.FromSlash(name))
}

// failure is a go command that has ended with an error.
type failure struct{ output string }

func (f *failure) Error() string { return f.output }

// failed returns the error for a step before the compilation.
func (t *toolchain) failed(err error) error {
	if _, ok := errors.AsType[*failure](err); ok {
		return invalid("build %s: %w", t.shown, err)
	}
	return fmt.Errorf("build %s: %w", t.shown, err)
}

// runWith runs `go list` or `go build` with an overlay. It never lets Go change go.mod or go.sum.
func (t *toolchain) runWith(ctx context.Context, files overlay, verb string, args ...string) ([]byte, error) {
	index, err := files.write(t.scratch)
	if err != nil {
		return nil, err
	}
	mode := "-mod=readonly"
	if t.vendor != "" {
		mode = "-mod=vendor"
	}
	if len(t.tags) > 0 {
		args = append([]string{"-tags=" + strings.Join(t.tags, ",")}, args...)
	}
	if len(t.linking) > 0 {
		args = append([]string{"-ldflags=" + strings.Join(t.linking, " ")}, args...)
	}
	return t.run(ctx, append([]string{verb, mode, "-overlay", index}, args...)...)
}

// run returns the output of the go command, or a [*failure].
func (t *toolchain) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, t.command, args...) //nolint:gosec // it is the user's own go command
	stderr := messages{compiling: t.compiling}
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = t.shown, &stderr, time.Second
	cmd.Env = append(cmd.Environ(), t.env...)
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return nil, &failure{strings.TrimSpace(stderr.errors.String() + stderr.partial)}
	}
	return out, err
}

// messages separates the errors of the go command from its progress.
type messages struct {
	compiling func(string)
	partial   string
	errors    strings.Builder
}

func (m *messages) Write(b []byte) (int, error) {
	lines := strings.Split(m.partial+string(b), "\n")
	m.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		switch {
		case strings.HasPrefix(line, "go: downloading "):
		case strings.ContainsAny(line, " \t:"):
			m.errors.WriteString(line + "\n")
		case m.compiling != nil:
			m.compiling(line)
		}
	}
	return len(b), nil
}
