//go:build all

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// spinApp returns a directory with the app of testdata/spinapp and its module.
func spinApp(t *testing.T) string {
	t.Helper()
	dir, from := t.TempDir(), filepath.Join("testdata", "spinapp")
	wasm, err := os.ReadFile(guest.WorldC(t, filepath.Join(from, "guest.c"), "-mexec-model=reactor"))
	err = errors.Join(err, os.CopyFS(dir, os.DirFS(from)), os.WriteFile(filepath.Join(dir, "guest.wasm"), wasm, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// Spin's file server has a release candidate of WASI, like this guest, and nodes rejected it.
func TestSpinAppRunsUnchanged(t *testing.T) {
	t.Parallel()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/asked" && r.Header.Get("Do") == "changed" && r.Header.Get("With") == "" && r.Host != "forbidden" {
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	defer upstream.Close()
	c, manifest, host := product.Form(t, 3), filepath.Join(spinApp(t), "spin.toml"), upstream.Listener.Addr().String()
	nodes := c.Nodes()
	deploy := func(flags ...string) rig.Result {
		return nodes[0].CLI(append(append([]string{"deploy", "--set", "upstream=" + host}, flags...), manifest)...)
	}
	ask := func(n *rig.Node, path, do, with string) string {
		r := request(t, http.MethodGet, path, nil)
		r.Header = http.Header{"Do": {do}, "With": {with}, "Spin-Path-Info": {"/forged"}}
		_, body := exchange(t, n, r)
		return body
	}

	plan := deploy("--plan", "--set", "token=hush")
	for _, want := range []string{"kv:bucket:shop.default", "http:domain:" + host} {
		if shown := plan.Stdout + plan.Stderr; plan.Err() != nil || !strings.Contains(shown, want) || strings.Contains(shown, "hush") {
			t.Errorf("the plan must show %s, and no secret: %v\n%s", want, plan.Err(), shown)
		}
	}
	if err := deploy().Err(); err == nil || !strings.Contains(err.Error(), "variable token is required") {
		t.Errorf("deploy without the secret, after a plan with it: %v", err)
	}
	if err := deploy("--set", "token=hush").Err(); err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ path, do, with, want string }{
		{"/users/7", "header", "spin-path-match-id", "7"},
		{"/users/7", "header", "spin-matched-route", "/users/:id"},
		{"/users/7/posts", "header", "spin-matched-route", "/..."},
		{"/page.txt", "read", "", "welcome\n"},
		{"/spin.toml", "read", "", "none"},
		{"/users/7", "get", "cart", "none"},
		{"/users/7", "set", "cart", "stored"},
		{"/users/7", "get", "cart", "seen"},
		{"/users/7", "variable", "token", "hush"},
		{"/users/7", "variable", "auth", "Bearer hush"},
		{"/", "variable", "token", "none"},
		{"/users/7", "fetch", host, "status 202"},
		{"/users/7", "fetch", "no host", "the method or the URL of the request is invalid"},
	} {
		if got := ask(nodes[i%len(nodes)], step.path, step.do, step.with); got != step.want {
			t.Errorf("%+v: got %q", step, got)
		}
	}
	if got := ask(nodes[0], "/users/7", "fetch", nodes[0].IP+":1"); !strings.Contains(got, "http:domain:"+nodes[0].IP) {
		t.Errorf("a request to a host that is not allowed: %q", got)
	}
	ask(nodes[0], "/", "refuse", "out of stock")
	rig.Wait(t, "the log to have the guest's error", time.Minute, func() error {
		return rig.Want("logged", strings.Contains(nodes[0].CLI("logs", "shop.site").Stdout, "out of stock"), true)
	})
	rig.Wait(t, "the cron job to run", time.Minute, func() error {
		return rig.Want("key", ask(nodes[1], "/users/7", "get", "cron"), "ran")
	})
	if r := nodes[0].CLI("app", "inspect", "shop"); r.Err() != nil || strings.Contains(r.Stdout, "hush") {
		t.Errorf("inspect must not show the secret: %v\n%s", r.Err(), r.Stdout)
	}

	text, err := os.ReadFile(manifest)
	if err = errors.Join(err, os.WriteFile(manifest, append(text, `ai_models = ["llama2-chat"]`...), 0o600)); err != nil {
		t.Fatal(err)
	}
	err = deploy("--set", "token=other").Err()
	if err == nil || !regexp.MustCompile(`toml:35:.*ai_models`).MatchString(err.Error()) {
		t.Errorf("deploy with an unsupported key: %v", err)
	}
	if got := ask(nodes[2], "/users/7", "variable", "token"); got != "hush" {
		t.Errorf("the refused deploy has changed the secret to %q", got)
	}
}

func TestDevRunsAndReloadsASpinApp(t *testing.T) {
	t.Parallel()
	dir, output := spinApp(t), &transcript{}
	dev := exec.CommandContext(t.Context(), product.Node, "dev")
	dev.Dir, dev.Stdout, dev.Stderr = dir, output, output
	dev.Env = append(os.Environ(), "SPIN_VARIABLE_TOKEN=hush", "DISPLAY=", "WAYLAND_DISPLAY=",
		"WASMATRIX_DATA_DIR="+filepath.Join(t.TempDir(), "data"), "XDG_CACHE_HOME="+t.TempDir())
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(dev.Process.Signal(syscall.SIGINT), dev.Wait()); err != nil || t.Failed() {
			t.Errorf("wasmatrix dev: %v\n%s", err, output)
		}
	}()
	serves := func(want string) func() error {
		return func() error {
			site := regexp.MustCompile(`(http://\S+)/users`).FindStringSubmatch(output.String())
			if site == nil {
				return errors.New("the output names no URL")
			}
			resp, err := http.DefaultClient.Do(request(t, http.MethodGet, site[1]+"/page.txt", nil))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			var got string
			_, err = fmt.Fscan(resp.Body, &got)
			return errors.Join(err, rig.Want("page", got, want))
		}
	}
	rig.Wait(t, "the app to answer", time.Minute, serves("welcome"))
	if err := os.WriteFile(filepath.Join(dir, "www", "page.txt"), []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the changed file to be served", time.Minute, serves("changed"))
}
