//go:build all

package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/ociserver"
)

// copiedModule is what module push and module pull print.
type copiedModule struct {
	ModuleHash string `json:"module_hash"`
	Image      string `json:"image"`
}

// registryUser is somebody with a cluster, who has logged in to a registry.
type registryUser struct {
	*rig.Node

	t        *testing.T
	registry *ociserver.Server
	dir      string // has the login, the cache and the app file
	env      []string
}

func newRegistryUser(t *testing.T, nodes int) *registryUser {
	t.Helper()
	c := product.Form(t, nodes)
	u := &registryUser{Node: c.Any(), t: t, registry: ociserver.Start(t, "secret"), dir: t.TempDir()}
	u.write("config.json", fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, u.registry.Addr,
		base64.StdEncoding.EncodeToString([]byte(ociserver.User+":secret"))))
	u.env = []string{"DOCKER_CONFIG=" + u.dir, "XDG_CACHE_HOME=" + filepath.Join(u.dir, "cache")}
	c.Setenv(u.env...)
	return u
}

func (u *registryUser) write(name, content string) string {
	u.t.Helper()
	path := filepath.Join(u.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return path
}

func (u *registryUser) push(file, name string) (pushed copiedModule) {
	u.t.Helper()
	u.JSON(&pushed, "module", "push", file, u.registry.Addr+"/"+name)
	return pushed
}

func (u *registryUser) do(args ...string) {
	u.t.Helper()
	if err := u.CLI(args...).Err(); err != nil {
		u.t.Fatalf("%v: %v", args, err)
	}
}

// runs checks the module and the image of the live instances with a name.
func (u *registryUser) runs(name string, want copiedModule) {
	u.t.Helper()
	rig.Wait(u.t, name+" to run "+want.Image, time.Minute, func() error {
		var listed []copiedModule
		if err := u.TryJSON(&listed, "ps", "--name", name, "--status", "running"); err != nil || len(listed) != 1 {
			return fmt.Errorf("%v, %w", listed, err)
		}
		return rig.Want("the instance", listed[0], want)
	})
}

// dev runs `wasmatrix dev` until it has printed some lines.
func (u *registryUser) dev(lines []string, args ...string) {
	u.t.Helper()
	cmd, said := exec.CommandContext(u.t.Context(), product.Node, append([]string{"dev", "--no-open"}, args...)...), &transcript{}
	cmd.Env = append(append(os.Environ(), u.env...), "WASMATRIX_DATA_DIR="+u.t.TempDir(), "TMPDIR="+u.dir)
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		if err := cmd.Wait(); err != nil || u.t.Failed() {
			u.t.Errorf("dev: %v\n%s", err, said)
		}
	}()
	for _, line := range lines {
		rig.Wait(u.t, "dev to print "+line, time.Minute, said.has(line))
	}
}

func TestGuestOfAContainerImageNeedsItsSettings(t *testing.T) {
	t.Parallel()
	u := newRegistryUser(t, 1)
	module, err := os.ReadFile(actor(t))
	if err != nil {
		t.Fatal(err)
	}
	const config = `{"config": {"Env": ["MODE=safe"], "Entrypoint": ["/a.wasm", "forever"]}}`
	u.registry.Put("shop:1", ociserver.Blob{Type: ocispec.MediaTypeImageConfig, Content: config},
		ociserver.Blob{Type: ocispec.MediaTypeImageLayer, Content: ociserver.Tar("a.wasm", string(module), "a.conf", "text")})
	image := u.registry.Addr + "/shop:1"
	file := u.write("wasmatrix.yaml", "app: shop\ncomponents:\n  job: {module: '"+image+"', env: {MODE: ''}, args: [forever]}")
	mustRefuse(t, u.Node, `the variables MODE and the arguments \"forever\" and files`, "run", image)
	mustRefuse(t, u.Node, "would have files", "deploy", file)
	dev := exec.CommandContext(t.Context(), product.Client, "dev", "--no-open", image)
	dev.Env = append(append(os.Environ(), u.env...), "WASMATRIX_DATA_DIR="+t.TempDir(), "TMPDIR="+u.dir)
	if said, err := dev.CombinedOutput(); err == nil || !strings.Contains(string(said), "the variables MODE") {
		t.Errorf("dev has ended with %v: %s", err, said)
	}
	u.Run("--env", "MODE=safe", "--files", t.TempDir()+":/etc", image, "--", "forever")
	u.do("update", "shop", image)
}

func TestImagesRunFromTheStoreOfTheCluster(t *testing.T) {
	t.Parallel()
	u := newRegistryUser(t, 3)
	tag := u.registry.Addr + "/team/hello.v2:1"
	first := u.push(actor(t), "team/hello.v2:1")
	u.Run(tag, "--", "forever")
	u.runs("hello.v2", first)

	second := u.push(release(t, actor(t), "second"), "team/hello.v2:1")
	u.do("update", "hello.v2", tag)
	u.runs("hello.v2", second)
	u.do("update", "--env", "A=b", "hello.v2")
	u.runs("hello.v2", second)
	u.do("update", "hello.v2", actor(t))
	u.runs("hello.v2", copiedModule{ModuleHash: first.ModuleHash})

	// Another machine has no cache, but the cluster has both modules.
	if err := os.RemoveAll(filepath.Join(u.dir, "cache")); err != nil {
		t.Fatal(err)
	}
	downloads := u.registry.Downloads.Load()
	file := u.write("wasmatrix.yaml", "app: shop\ncomponents:\n  api: {module: '${IMAGE}', http: /, "+answersOne+"}")
	u.do("deploy", "--set", "IMAGE="+first.Image, file)
	if r := u.CLI("deploy", "--plan", "--exit-code", "--set", "IMAGE="+first.Image, file); r.Code != 0 {
		t.Errorf("the same digest is a change: %+v", r)
	}
	u.do("deploy", "--set", "IMAGE="+tag, file)
	u.runs("shop.api", second)
	if n := u.registry.Downloads.Load() - downloads; n != 0 {
		t.Errorf("%d layers were downloaded again", n)
	}
	if r := u.CLI("deploy", "--set", "IMAGE="+tag+"0", file); r.Code != 2 || !strings.Contains(r.Stderr, "wasmatrix.yaml:3") {
		t.Errorf("an unknown tag: %+v", r)
	}

	var pulled copiedModule
	if u.JSON(&pulled, "module", "pull", tag); pulled != second {
		t.Errorf("pulled %v, want %v", pulled, second)
	}
	saved := filepath.Join(u.dir, "saved.wasm")
	u.do("module", "pull", first.Image, saved)
	if u.JSON(&pulled, "module", "push", saved); pulled.ModuleHash != first.ModuleHash {
		t.Errorf("the file is %v, want %v", pulled, first)
	}
	u.dev([]string{tag + " has the digest sha256:", "WHO=me"}, "--env", "WHO=me", tag, "--", "env", "WHO", "forever")

	u.registry.Intercept(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the registry is asked for %s", r.URL) })
	u.do("app", "rollback", "shop")
	var app api.App
	if u.JSON(&app, "app", "inspect", "shop"); app.Components[0].Image != first.Image {
		t.Errorf("after the rollback: %+v", app.Components)
	}
	rig.Wait(t, "an answer", time.Minute, func() error { return visitOnce(http.DefaultClient, "http://"+u.IP+":8080/") })
	if r := u.CLI("run", u.registry.Addr+"/team/hello.v2"); !strings.Contains(r.Stderr, "; to pull an image, add its tag") {
		t.Errorf("a name without a tag: %+v", r)
	}
}
