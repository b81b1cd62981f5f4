package scaffold

import (
	"maps"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

const aCrate = "[package]\nname = 'shop'\n[dependencies]\n"

func TestInitWritesTheBuildOfACargoProject(t *testing.T) {
	for name, c := range map[string]struct {
		files         sources
		want, without string
	}{
		"plain": {
			sources{"build.rs": ""},
			`"target/wasm32-wasip2/release/shop.wasm" … cargo build --release --target wasm32-wasip2 --target-dir target ` +
				`--bin shop … CFLAGS_wasm32_wasip2 … build.rs … process: true … volume: /`, "tokio",
		},
		"tokio": {
			sources{cargoFile: "\ufeff" + aCrate + "axum = '0.8'", "Cargo.lock": "name = \"tokio\"\nversion = \"1.51.0\""},
			`links wasmatrix-shim.rs … rustc … wasmatrix-shim.rs && cargo rustc … tokio_unstable … --wrap=fcntl`, "cargo update",
		},
		"old tokio": {
			sources{cargoFile: aCrate + "warp = '0.4'", "Cargo.lock": "name = \"tokio\"\r\nversion = \"1.50.1\""},
			"cargo update tokio", "",
		},
		"old SQLite": {sources{"Cargo.lock": "name = \"libsqlite3-sys\"\nversion = \"0.30.1\""}, "rusqlite 0.33 or later", ""},
		"SQLite": {
			sources{cargoFile: aCrate + "db = { package = 'rusqlite', features = ['bundled'] }"}, "CFLAGS_wasm32_wasip2", "libsqlite3",
		},
		"default-run": {
			sources{cargoFile: "[package]\nname = 'shop'\ndefault-run = 'web'", "src/bin/web/main.rs": ""}, "--bin web", "",
		},
		"two programs": {
			sources{cargoFile: aCrate + "[[bin]]\nname = 'a'\npath = './src/main.rs'", "src/bin/b.rs": ""}, "NAME; … a, b", "",
		},
		"features": {
			sources{cargoFile: aCrate + "axum = { optional = true }\nreqwest = { optional = true }\nsqlx = '0.8'\n" +
				"[features]\ndefault = ['db']\ndb = ['sqlx/sqlite', 'db']\nssr = ['dep:axum']\n" +
				"[[bin]]\nname = 'shop'\nrequired-features = ['ssr']"},
			"the feature sqlite of sqlx … --bin shop --features ssr … tokio_unstable", "reqwest",
		},
		"other targets": {
			sources{cargoFile: aCrate + "[target.'cfg(unix)'.dependencies]\nopenssl = '1'\n" +
				"[target.'cfg(not(windows))'.dependencies]\nureq = '3'"},
			"ureq needs a TLS library", "openssl",
		},
		"workspace": {
			sources{
				cargoFile:        "[workspace]\nmembers = ['*']\n[workspace.dependencies]\nrusqlite = '0.37'",
				"web/Cargo.toml": "[package]\nname = 'web'\n[dependencies]\npoem = '3'\ndb = { path = '../lib/db' }", "web/src/main.rs": "",
				"cli/Cargo.toml": "[package]\nname = 'cli'\n[dependencies]\nureq = '1'", "cli/src/main.rs": "", "web/static/a.css": "",
				"lib/db/Cargo.toml": "[package]\nname = 'db'\n[dependencies]\nrusqlite.workspace = true", "lib/db/src/lib.rs": "",
			},
			`rusqlite needs its feature bundled … --package web --bin web … lib/db/src … "web/static:/web/static"`, "ureq",
		},
		"member": {sources{cargoFile: aCrate + "rusqlite.workspace = true"}, "process: true", "bundled"},
		"diesel": {sources{cargoFile: aCrate + "diesel = { features = ['sqlite'] }"}, "diesel needs the crate libsqlite3-sys", ""},
		"library": {
			sources{cargoFile: "[package]\nname = 'a-b'\n[lib]\ncrate-type = ['cdylib']\n[dependencies]\nwstd = '1'"},
			"a_b.wasm … --lib", "process:",
		},
		"handler": {sources{"src/main.rs": "#[wstd::http_server]"}, "--bin shop", "process:"},
		"threads": {
			sources{"src/main.rs": "// tokio::fs\n#[tokio::main]\nspawn_blocking(a)\nspawn_blocking(b)"},
			"src/main.rs:2: #[tokio::main] needs a thread … src/main.rs:3: spawn_blocking needs", "use std::fs",
		},
		"data": {
			sources{"data/app.db": sqltext.FileMagic, "static/uploads/a.png": "", "static/css/a.css": ""},
			`"static/css:/static/css" mkdir: [/data, /static/uploads]`, `"static:/static"`,
		},
		"broken":     {sources{cargoFile: "[package"}, "read Cargo.toml: … `cargo check`", ""},
		"no program": {sources{cargoFile: "[workspace]"}, "only libraries", ""},
		"Spin":       {sources{"spin.toml": ""}, "", "cargo"},
		"front end":  {sources{cargoFile: aCrate + "axum = '1'", "ui/package.json": "{}", "Dockerfile": "FROM a"}, "shop.wasm", ""},
		"Node's tool": {
			sources{"ui/package.json": "{}", "ui/web.js": "", "Dockerfile": "FROM node\nCOPY . .\nCMD node ui/web.js"},
			"web.js", "cargo",
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := sources{cargoFile: aCrate, "src/main.rs": ""}
			maps.Copy(files, c.files)
			got := adoptFiles(t, files)
			wantInOrder(t, got, c.want)
			if c.without != "" && strings.Contains(got, c.without) {
				t.Errorf("%s in\n%s", c.without, got)
			}
		})
	}
}

func TestNewerRustGetsNoShim(t *testing.T) {
	for version, want := range map[int]int{96: 1, 97: 0} {
		var p project
		err := p.buildWithCargo(cargoTarget{crate: &crate{uses: map[string][]string{"tokio": nil}}}, false, version)
		if err != nil || len(p.created) != want || len(p.builds) != want+1 {
			t.Errorf("Rust 1.%d: %v, %v", version, p.builds, err)
		}
	}
}
