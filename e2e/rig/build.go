package rig

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// Product holds the paths of the binaries under test, which may be the same.
type Product struct {
	Node   string // for agents
	Client string // for commands
	// JoinToken lets nodes join; empty for clusters without authentication.
	JoinToken string

	built   string // the client that was built from the same source as the test, if any
	code    string // a directory with compiled guests; see Precompiled
	codeKey string // the name of that code in the user's cache
}

// NewProduct returns a product with one binary for nodes and commands.
func NewProduct(binary string) Product {
	return Product{Node: binary, Client: binary, JoinToken: identity.NewJoinToken(identity.Voter).Reveal()}
}

// Insecure returns a product whose clusters have neither TLS nor authentication.
func (p Product) Insecure() Product {
	p.JoinToken = ""
	return p
}

// WithoutRace returns a product whose nodes don't have the race detector, for tests with many nodes
// or large modules.
func (p Product) WithoutRace() Product {
	p.Node = p.Client
	return p
}

// Build builds the product into dir. If the caller has the race detector, nodes have it, too.
// Commands don't: tests run thousands of them, and each takes three times as much CPU with it.
func Build(dir string) (Product, error) {
	p, err := BuildClient(dir)
	if err != nil || !Race {
		return p, err
	}
	root, err := Root()
	if err != nil {
		return p, err
	}
	p.Node += "-race"
	return p, rebuild(root, p.Node, "CGO_ENABLED=1", withPatch(raceFlags...)...)
}

// raceFlags are those of `make test`, so that both builds share the cache. The Makefile explains
// them.
var raceFlags = []string{
	"-race", tags,
	"-gcflags=" + wazevo + "/ssa=-race=false -dwarf=false", "-gcflags=" + wazevo + "/backend/...=-race=false -dwarf=false",
	"-gcflags=github.com/ncruces/go-sqlite3-wasm/...=-race=false -dwarf=false",
}

// raceOptions end a node at its first data race. The Makefile explains the others.
const raceOptions = "GORACE=halt_on_error=1 atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216"

const wazevo = "github.com/tetratelabs/wazero/internal/engine/wazevo"

// tags follows the Makefile.
var tags = func() string {
	const usual = "-tags=urfave_cli_no_docs,grpcnotrace,all"
	if os.Getenv("PORTABLE") != "" {
		return usual + ",portable"
	}
	return usual
}()

// PlainFlags are those of `make build`, so that other builds share the cache. They go with
// CGO_ENABLED=0. The tag all only adds tests and benchmarks.
var PlainFlags = withPatch("-trimpath", tags)

// withPatch adds the flag that builds with our patch for wazero, if the caller has that patch.
func withPatch(flags ...string) []string {
	if patch.Name() == "" {
		return flags
	}
	return append(slices.Clip(flags), "-modfile="+patch.ModFile)
}

// BuildClient builds the product into dir, without the race detector.
func BuildClient(dir string) (Product, error) {
	root, err := Root()
	if err != nil {
		return Product{}, err
	}
	p := NewProduct(filepath.Join(dir, "wasmatrix"))
	p.built = p.Client
	if patch.Name() == "" { // a plain `go test` has just compiled all packages without flags
		return p, build(root, p.Client, "CGO_ENABLED="+os.Getenv("CGO_ENABLED"))
	}
	return p, rebuild(root, p.Client, "CGO_ENABLED=0", PlainFlags...)
}

// BuildRevision puts the binary of a commit into dir, and its source into dir/source. The user's
// cache keeps the binary under the commit's hash, so revision must not be a branch. It returns an
// error if the clone doesn't have the commit.
func BuildRevision(revision, dir string) (Product, error) {
	root, err := Root()
	if err != nil {
		return Product{}, err
	}
	source := filepath.Join(dir, "source")
	if err := os.MkdirAll(source, 0o700); err != nil {
		return Product{}, err
	}
	const extract = `git -C "$1" archive "$2" >"$3/../source.tar" && tar -x -C "$3" -f "$3/../source.tar"`
	cmd := exec.Command("sh", "-c", extract, "sh", root, revision, source)
	if out, err := cmd.CombinedOutput(); err != nil {
		return Product{}, fmt.Errorf("get revision %s: %w\n%s", revision, err, out)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = dir
	}
	cached := filepath.Join(cache, "wasmatrix-releases", revision+"-"+runtime.GOOS+"-"+runtime.GOARCH, "wasmatrix")
	if _, err := os.Stat(cached); err != nil {
		if err := buildRelease(source, cached); err != nil {
			return Product{}, fmt.Errorf("revision %s: %w", revision, err)
		}
	}
	// Tests write files beside the binary, and those don't belong in the cache.
	binary := filepath.Join(dir, "wasmatrix")
	return NewProduct(binary), os.Symlink(cached, binary)
}

// buildRelease builds with the tags, the patches and the engine of the Makefile in source. The
// binary appears at once, because other test runs may look for it meanwhile.
func buildRelease(source, binary string) error {
	makefile, err := os.ReadFile(filepath.Join(source, "Makefile"))
	if err != nil {
		return err
	}
	tags := regexp.MustCompile(`(?m)^TAGS +:= (\S+)$`).FindSubmatch(makefile)
	if tags == nil {
		return errors.New("the Makefile sets no TAGS")
	}
	flags := []string{"-trimpath", "-tags=" + string(tags[1])}
	if patched := regexp.MustCompile(`(?m)^PATCHED +:= (\S+)$`).FindSubmatch(makefile); patched != nil {
		if out, err := exec.Command(filepath.Join(source, "scripts", "patch-wazero.sh")).CombinedOutput(); err != nil {
			return fmt.Errorf("patch wazero: %w\n%s", err, out)
		}
		flags = append(flags, "-modfile="+string(patched[1]))
	}
	if bytes.Contains(makefile, []byte("./scripts/engine")) {
		cmd := exec.Command("go", slices.Concat([]string{"run"}, flags, []string{"./scripts/engine"})...)
		cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build its engine for JavaScript: %w\n%s", err, out)
		}
	}
	partial := binary + "." + rand.Text()
	if err := build(source, partial, "CGO_ENABLED=0", flags...); err != nil {
		return err
	}
	return os.Rename(partial, binary)
}

// rebuild is like build, but starts from a copy of its last result. If that is up to date, Go
// doesn't link again, which takes seconds.
func rebuild(root, binary, env string, flags ...string) error {
	last := filepath.Join(root, "bin", ".rig", filepath.Base(binary))
	if err := copyProgram(last, binary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := build(root, binary, env, flags...); err != nil {
		return err
	}
	return copyProgram(binary, last)
}

// copyProgram makes a copy that appears at once.
func copyProgram(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	partial, err := os.CreateTemp(filepath.Dir(to), "partial-")
	if err != nil {
		return err
	}
	_, err = partial.ReadFrom(source)
	if err = errors.Join(err, partial.Chmod(0o755), partial.Close()); err != nil {
		return errors.Join(err, os.Remove(partial.Name()))
	}
	return os.Rename(partial.Name(), to)
}

func build(root, binary, env string, flags ...string) error {
	cmd := exec.Command("go", append(append([]string{"build", "-ldflags=-s -w", "-o", binary}, flags...), ".")...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), env, "GOGC=400") // faster, see the Makefile
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the binary: %w\n%s", err, out)
	}
	return nil
}

// Root returns the directory of the repository.
func Root() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the repository: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}
