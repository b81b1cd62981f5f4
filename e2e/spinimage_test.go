//go:build all

package e2e

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/ociserver"
)

const shopManifest = `spin_manifest_version = 2
application = { name = "shop" }
variables = { host = { default = "a.test" }, key = { required = true, secret = true } }
trigger.http = [
	{ route = "/...", component = "web", executor = { type = "wagi" } },
	{ route = "/plain", component = "plain", executor = { type = "wagi" } },
]
trigger.cron = [{ cron_expression = "0 0 0 29 2 *", component = "web" }]
[component.web]
source = "web.wasm"
files = [{ source = "public", destination = "/" }]
environment = { GREETING = "@spin.toml" }
variables = { key = "{{ key }}" }
allowed_outbound_hosts = ["https://{{ host }}"]
key_value_stores = ["default"]
sqlite_databases = ["default"]
[component.plain]
source = "plain.wasm"
`

// shopLocked is what Spin makes of shopManifest. It takes the digests of both modules, and files.
const shopLocked = `{"spin_lock_version": 0, "metadata": {"name": "shop", "triggers": {}},
"variables": {"host": {"default": "a.test"}, "key": {"secret": true}},
"triggers": [
	{"id": "a", "trigger_type": "http", "trigger_config": {"route": "/...", "component": "web", "executor": {"type": "wagi"}}},
	{"id": "b", "trigger_type": "http", "trigger_config": {"route": "/plain", "component": "plain", "executor": {"type": "wagi"}}},
	{"id": "c", "trigger_type": "cron", "trigger_config": {"cron_expression": "0 0 0 29 2 *", "component": "web"}}],
"components": [
	{"id": "web", "source": {"content_type": "application/wasm", "digest": %q}, "files": [%s],
		"env": {"GREETING": "@spin.toml"}, "config": {"key": "{{ key }}"},
		"metadata": {"allowed_outbound_hosts": ["https://{{ host }}"], "key_value_stores": ["default"], "databases": ["default"],
			"build": {"command": "exit 1"}}},
	{"id": "plain", "source": {"content_type": "application/wasm", "digest": %q}}]}`

// spinShop is a Spin app with its content.
type spinShop struct {
	web, plain string // modules
	files      map[string]string
	archive    bool                // the files are in one layer
	edit       func(string) string // changes the locked app, or is nil
}

func digestOfText(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }

// push stores the app in the layout of `spin registry push`, and returns its name with the digest.
func (s spinShop) push(to *ociserver.Server, name string) string {
	const spinWasm, maxInline = "application/vnd.wasm.content.layer.v1+wasm", 128
	layers := []ociserver.Blob{{Type: spinWasm, Content: s.web}, {Type: spinWasm, Content: s.plain}}
	var files, entries []string
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		content, inline := s.files[path], ""
		if len(content) <= maxInline {
			inline = fmt.Sprintf(`"inline": %q, `, base64.RawStdEncoding.EncodeToString([]byte(content)))
		} else if !s.archive {
			layers = append(layers, ociserver.Blob{Type: "application/vnd.wasm.content.layer.v1+data", Content: content})
		}
		files = append(files, fmt.Sprintf(`{%s"digest": %q, "path": %q}`, inline, digestOfText(content), path))
		entries = append(entries, path, content)
	}
	if s.archive {
		layers = append(layers, ociserver.Blob{
			Type: "application/vnd.wasm.content.bundle.v1.tar+gzip", Content: ociserver.Gzip(ociserver.Tar(entries...)),
		})
	}
	locked := fmt.Sprintf(shopLocked, digestOfText(s.web), strings.Join(files, ", "), digestOfText(s.plain))
	if s.edit != nil {
		locked = s.edit(locked)
	}
	layers = append(layers, ociserver.Blob{Type: "application/vnd.fermyon.spin.application.v1+config", Content: locked})
	config := ociserver.Blob{Type: "application/vnd.oci.image.config.v1+json", Content: `{"architecture": "wasm", "os": "Wasip1"}`}
	return to.Addr + "/" + name + "@" + to.Put(name, config, layers...).Digest.String()
}

func newSpinShop(t *testing.T) spinShop {
	t.Helper()
	read := func(path string) string {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	module := guest.C(t, filepath.Join("testdata", "showfile.c"))
	return spinShop{
		web: read(module), plain: read(guest.Component(t, module)), // Spin pushes modules as components
		files: map[string]string{"empty": "", "small.txt": "small", "deep/large.txt": strings.Repeat("large ", 100)},
	}
}

func TestSpinAppsDeployFromARegistry(t *testing.T) {
	t.Parallel()
	u, shop := newRegistryUser(t, 3), newSpinShop(t)
	tag, first := u.registry.Addr+"/team/shop:1", shop.push(u.registry, "team/shop:1")
	serves := func(image string) {
		t.Helper()
		want := map[string]string{"/plain?/small.txt": ":no file"}
		for path, content := range shop.files {
			want["/?/"+path] = "@spin.toml:" + content
		}
		for path, want := range want {
			if _, got := exchange(t, u.Node, request(t, http.MethodGet, path, nil)); got != want {
				t.Errorf("%s: got %q, want %q", path, got, want)
			}
		}
		sent := strings.Repeat("0123456789", 50_000)
		if _, got := exchange(t, u.Node, request(t, http.MethodPost, "/plain?-", strings.NewReader(sent))); got != ":"+sent {
			t.Errorf("%d bytes return as %d", len(sent), len(got)-1)
		}
		var app api.App
		u.JSON(&app, "app", "inspect", "shop")
		if len(app.Components) != 3 || slices.ContainsFunc(app.Components, func(c api.Component) bool { return c.Image != image }) {
			t.Errorf("got %+v, want three components of %s", app.Components, image)
		}
	}

	plan := u.CLI("deploy", "--plan", "--exit-code", "--set", "key=k", tag)
	if plan.Code != 3 || !strings.Contains(plan.Stdout, "http:domain:a.test:443") || u.CLI("app", "inspect", "shop").Code == 0 {
		t.Fatalf("the plan: %+v", plan)
	}
	u.do("deploy", "--build", "--set", "key=k", tag)
	serves(first)

	if err := os.MkdirAll(filepath.Join(u.dir, "public", "deep"), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, content := range shop.files {
		u.write(filepath.Join("public", path), content)
	}
	u.write("web.wasm", shop.web)
	u.write("plain.wasm", shop.plain)
	var differences struct{ Changes []struct{ Fields []string } }
	u.JSON(&differences, "deploy", "--plan", u.write("spin.toml", shopManifest))
	if got := fmt.Sprint(differences.Changes); got != "[{[origin]} {[origin]} {[origin]}]" {
		t.Errorf("the manifest differs from its image in %s", got)
	}

	// The tag moves to an image with an archive. Only the cluster has the modules.
	if err := os.RemoveAll(filepath.Join(u.dir, "cache")); err != nil {
		t.Fatal(err)
	}
	shop.files["deep/large.txt"], shop.archive = strings.Repeat("other ", 100), true
	second := shop.push(u.registry, "team/shop:1")
	downloads := u.registry.Downloads.Load()
	u.do("deploy", tag)
	if n := u.registry.Downloads.Load() - downloads; n != 2 {
		t.Errorf("%d layers were downloaded, want the locked app and the archive", n)
	}
	serves(second)

	u.registry.Intercept(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the registry is asked for %s", r.URL) })
	if r := u.CLI("deploy", "--plan", "--exit-code", second); r.Code != 0 {
		t.Errorf("the same digest is a change: %+v", r)
	}
}

//test:nightly
func TestImagesThatDeployRefusesChangeNothing(t *testing.T) {
	t.Parallel()
	u, shop := newRegistryUser(t, 1), newSpinShop(t)
	refuses := func(image, want string) {
		t.Helper()
		if r := u.CLI("deploy", "-o", "table", "--set", "key=k", image); r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("got %+v, want %q", r, want)
		}
	}
	refuses(u.push(actor(t), "module:1").Image, "is not a Spin app; start its module with `wasmatrix run ")
	refuses(u.registry.Addr+"/shop", "to pull an image, add its tag")
	refuses(u.registry.Addr+"/module:2", "no such tag")

	large := strings.Repeat("x", 1<<20)
	var copies strings.Builder
	for n := range 257 {
		fmt.Fprintf(&copies, `{"digest": %q, "path": "copy%d"}, `, digestOfText(large), n)
	}
	shop.files["large"] = large
	for want, change := range map[string][2]string{
		`trigger "c": wasmatrix doesn't support redis triggers`: {`"cron"`, `"redis"`},
		`the file "../small.txt" must have a relative path`:     {`"small.txt"`, `"../small.txt"`},
		"an image may only name its own content":                {`"content_type"`, `"source": "file://` + actor(t) + `", "type"`},
		`component "plain": the image lacks the module`:         {digestOfText(shop.plain), digestOfText("")},
		`the image lacks the content of the file "large"`:       {digestOfText(large), digestOfText("?")},
		"the files exceed": {`"files": [`, `"files": [` + copies.String()},
	} {
		shop.edit = strings.NewReplacer(change[0], change[1]).Replace
		refuses(shop.push(u.registry, "shop:1"), want)
	}
	shop.edit, shop.plain = nil, "<html>"
	refuses(shop.push(u.registry, "shop:1"), "WebAssembly")
	var apps, secrets []any
	u.JSON(&apps, "app", "ls")
	if u.JSON(&secrets, "secret", "ls"); len(apps)+len(secrets) > 0 {
		t.Errorf("the cluster has %v and %v", apps, secrets)
	}
}
