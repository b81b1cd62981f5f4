package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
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
