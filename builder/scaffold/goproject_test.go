package scaffold

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

const (
	aTool   = "package main\n// no http.ListenAndServe\nfunc main() {}"
	aServer = `package main; func main() { http.ListenAndServe(":80", nil) }`
)

type sources = map[string]string

// adopt returns the app file for a project, or the error.
func adopt(t *testing.T, files sources, choices Choices) string {
	t.Helper()
	dir, all := filepath.Join(t.TempDir(), "clone"), fstest.MapFS{"go.mod": {Data: []byte("module example.com/shop/v2")}}
	for name, text := range files {
		all[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, all); err != nil {
		t.Fatal(err)
	}
	_, err := Adopt(dir, choices)
	text, unread := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
	if (err == nil) != (unread == nil) {
		t.Errorf("Adopt returned %v, and reading the file %v", err, unread)
	}
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestProgramThatServesIsChosen(t *testing.T) {
	two := sources{"a/m.go": aServer, "b/m.go": aServer, "c/m.go": aTool}
	for name, c := range map[string]struct {
		files   sources
		choices Choices
		want    string
	}{
		"generator": {files: sources{"gen.go": "//go:build generate\n\n" + aServer, "b/m.go": aServer}, want: `"./b"`},
		"example":   {files: sources{"examples/server/m.go": aServer, "z/m.go": aServer}, want: `"./z"`},
		"name":      {files: sources{"cmd/a/m.go": aServer, "cmd/shop/m.go": aServer}, want: `"./cmd/shop"`},
		"imported server": {files: sources{
			"m.go": aTool + `; var c = Command{Use: "serve"}`, "b/m.go": `package main; import "example.com/shop/v2/web"`,
			"web/w.go": "package web; var s = http.Server{}",
		}, want: "\"./b\"\n    process"},
		"renamed binary": {files: sources{
			"a/m.go": aServer, "b/m.go": aServer,
			"Dockerfile": "FROM golang\nCOPY . /s\nRUN cd /s/b && go build -o /x && go build ../a\nFROM a\nCOPY --from=0 /x /a\nCMD /a",
		}, want: `"./b"`},
		"Dockerfile of a tool": {files: sources{
			"a/m.go": aTool, "b/m.go": aServer, "Dockerfile": "FROM golang\nRUN go install ./a\nCMD a work",
		}, want: "\"./b\"\n    process"},
		"undecided":    {files: two, want: "./a, ./b; choose one, as in `wasmatrix init --program ./a`"},
		"asked":        {two, Choices{Ask: func(all []string) string { return all[1] }}, `"./b"`},
		"not answered": {two, Choices{Ask: func([]string) string { return "" }}, "can't tell"},
		"given":        {two, Choices{Module: "c/"}, `"./c"`},
		"mistyped":     {two, Choices{Module: "d"}, "the project has ./a, ./b, ./c"},
		"outside":      {two, Choices{Dockerfile: "../x"}, "must be a file in"},
	} {
		if got := adopt(t, c.files, c.choices); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s, got:\n%s", name, c.want, got)
		}
	}
}

func TestAppFileHasTheSettingsOfTheDockerfile(t *testing.T) {
	const built = "FROM golang AS b\nWORKDIR /s\nCOPY . .\nRUN go build -tags 'netgo prod' -o x .\n"
	const copied = built + "FROM scratch\nCOPY --from=b /s/x /app/\n"
	for dockerfile, want := range map[string]string{
		copied + "WORKDIR /app\nCOPY --from=b /s/config.yml c.yml\n" +
			"ENV A='$1' SSL_CERT_FILE=/c\nEXPOSE 81\nVOLUME /d\nCMD ./x -c c.yml": `
    build-tags: [prod]
    args: [-c, c.yml]
    env:
      A: "$$1"
      PORT: "81"
      PWD: "/app"
    files: # the files that the program reads; the module contains only code
      - "config.yml:/app/c.yml"
    process: true # one long-running process handles all requests
    early-commits: true # it continues while commits are stored, and its responses wait for them
    volume: /d #`,
		copied + "EXPOSE 1025 8025\nCMD /app/x":                  `PORT: "8025"`,
		copied + "VOLUME /a /b\nCMD /app/x":                      "mkdir: [/a, /b]",
		copied + "VOLUME /root/.x\nCMD /app/x":                   "volume: / #",
		copied + "VOLUME /app/data\nCMD /app/x":                  "volume: / #",
		copied + "CMD /app/x --config=/etc/x.toml":               `add "FILE:/etc/x.toml"`,
		copied + "COPY --from=b /s/dist /www":                    "the project lacks /www;",
		copied + `CMD ["/wait.sh", "db", "--", "/app/x", "run"]`: "args: [run]",
		built + "CMD go run -tags a m.go run":                    "build-tags: [a]\n    args: [run]",

		built + "CMD ./x": "only code\n      - \"config.yml:/s/config.yml\"\n      - \"views:/s/views\"\n    process",
		"nonsense":        "# Dockerfile: line 1:",
	} {
		files := sources{"Dockerfile": dockerfile, "m.go": aServer, "config.yml": "", "views/a": "", ".env": "", "x": "a binary"}
		if got := adopt(t, files, Choices{}); !strings.Contains(got, want) {
			t.Errorf("%s\nwant %s\ngot:\n%s", dockerfile, want, got)
		}
	}
}

func TestModuleMayBeBesideAFrontEnd(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"backend/go.mod": {Data: []byte("module shop")}, "backend/app/m.go": {Data: []byte(aServer)},
		"Dockerfile": {Data: []byte("FROM golang\nADD backend /b\nWORKDIR /b\nRUN go build -o /x ./app\nCMD /x run")},
	}); err != nil {
		t.Fatal(err)
	}
	if got, err := Adopt(dir, Choices{}); err != nil || !IsProject(dir) || got.Module != "./backend/app" || got.Dockerfile == "" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestGoProjectGetsWhatItShows(t *testing.T) {
	const (
		image  = "FROM golang AS b\nWORKDIR /s\nCOPY . .\nRUN %s\nFROM alpine\nWORKDIR /w\nCOPY --from=b /x /x\nCMD /x"
		shared = `package main; import _ "example.com/shop/v2/web"; `
	)
	imports := func(name string) string { return fmt.Sprintf(`package main; import _ %q`, name) }
	for name, c := range map[string]struct {
		files sources
		want  string
	}{
		"usual directories": {
			sources{"config/a.yaml": "", "templates/a.html": "", "assets/a.go": "package assets", "ui/html/a": ""},
			`- "config:/config" - "templates:/templates" - "ui/html:/ui/html" process`,
		},
		"private files in those": {
			sources{"config.env": "A=1", "config/.env": "A=1", "config/a.yaml": "", "public/uploads/a.jpg": "", "public/css/a.css": ""},
			`only code - "config/a.yaml:/config/a.yaml" - "public/css:/public/css" mkdir: [/public/uploads]`,
		},
		"variables": {sources{".env": "PIN=1"}, "app-secrets: [PIN] process"},
		"godotenv": {
			sources{".env": "PIN=1", "a.go": imports("github.com/joho/godotenv"), "Dockerfile": fmt.Sprintf(image, "go build -o /x")},
			`app-secrets: [PIN] … - "wasmatrix.env.example:/w/.env"`,
		},
		"data": {
			sources{"var/shop.db": sqltext.FileMagic, "uploads/cat.jpg": "", "storage/s.go": "package storage", "data/seeds.csv": ""},
			"doesn't get data … put clone.web ./uploads /uploads … ./var/shop.db /var/shop.db … mkdir: [/uploads, /var]",
		},
		"embedded data": {sources{"a.go": "package main\n//go:embed geo.db", "geo.db": sqltext.FileMagic}, `^app: "clone"`},
		"generators": {
			sources{"Dockerfile": fmt.Sprintf(image, "cd sub && go generate ./... && cd .. && go build -o /x"), "sub/a": ""},
			`build: "(cd sub && go generate ./...)"`,
		},
		"front end": {
			sources{
				"a.go": "package main\n//go:embed all:web/dist", "web/package.json": `{"scripts": {"build": "vite build"}}`,
				"web/pnpm-lock.yaml": "", "web/dist/old.js": "", "web/.gitignore": "dist/",
				"docs/package.json": `{"scripts": {"build": "x"}}`,
			},
			`build: "(cd web && pnpm install && pnpm run build)"`,
		},
		"front end that is checked in": {
			sources{
				"a.go": "package main\n//go:embed web/dist", "web/package.json": `{"scripts": {"build": "x"}}`, "web/dist/a.js": "",
				".gitignore": "/dist",
			},
			`module: "." process`,
		},
		"templ": {
			sources{"go.mod": "module shop\nrequire github.com/a-h/templ v0.3.1", "a.templ": ""},
			`build: "go run github.com/a-h/templ/cmd/templ@v0.3.1 generate"`,
		},
		"Makefile": {
			sources{"Makefile": "TAGS ?= a\nTAGS += b\nGO := go\n" +
				"build: gen\n\t@$(GO) build -tags '$(TAGS)' \\\n -o $@ .\ngen:\n\tgo generate"},
			`build: "go generate" build-tags: [a, b]`,
		},
		"make in the Dockerfile": {
			sources{
				"Dockerfile": fmt.Sprintf(image, "make T=c"),
				"Makefile":   ".PHONY: all\nall:\n\t$(MAKE) x T=$(T)\nx:\n\tgo build -tags=${T}",
			},
			"build-tags: [c]",
		},
		"computed tags": {
			sources{"Makefile": "ifdef A\nT = a\nendif\nL = $(L)$(L)\n" +
				"build: build\n\tgo build -o $(L) -tags=$(T),$(shell b) .\n\tmake build"},
			"Makefile: a command computes build tags",
		},
		"only one listens": {
			sources{
				"m.go": "package shop", "web/w.go": "package web; var e = echo.New()", "a/m.go": shared,
				"b/m.go": shared + "var _ = e.Start(addr)",
			},
			`module: "./b"`,
		},
		"dependencies": {
			sources{"a.go": imports("github.com/dgraph-io/badger/v4"), "b.go": imports("go.etcd.io/bbolt")},
			"^# github.com/dgraph-io/badger/v4 can't work: … capability kv app:",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["m.go"] = cmp.Or(c.files["m.go"], aServer)
			wantInOrder(t, "^"+strings.Join(strings.Fields(adopt(t, c.files, Choices{})), " "), c.want)
		})
	}
}
