//go:build all

//test:norace

package runtime

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// The commands in docs/reference/building-guests.md build the examples as components in each
// language.
//
//test:large
func TestLargeComponentsAnswerRequests(t *testing.T) {
	onlyLarge(t)
	page, err := os.ReadFile("../docs/reference/building-guests.md")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "examples"), os.DirFS("../examples")); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t)
	for _, title := range []string{"## Components for HTTP", "### JavaScript", "### Python", "### Rust components"} {
		commands := documentedCommands(t, string(page), title)
		for example, check := range map[string]func(*testing.T, *Engine, *Module){"chat": testChat, "notes": testNotes} {
			t.Run(title+" "+example, func(t *testing.T) {
				script := exec.CommandContext(t.Context(), "bash", "-exc", strings.ReplaceAll(commands, "chat", example))
				script.Dir = root
				if out, err := script.CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				if strings.HasPrefix(title, "### ") {
					check(t, e, compile(t, e, filepath.Join(root, example+".wasm")))
				}
			})
		}
	}
}

// After an edit, only the data of a component in JavaScript or Python is new.
//
//test:large
func TestLargeEditedComponentsShareTheirCode(t *testing.T) {
	onlyLarge(t)
	page, err := os.ReadFile("../docs/reference/building-guests.md")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "examples"), os.DirFS("../examples")); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t)
	build := func(commands string) [][]byte {
		script := exec.CommandContext(t.Context(), "bash", "-exc", commands)
		script.Dir = root
		if out, err := script.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return codeOf(t, e, filepath.Join(root, "chat.wasm"))
	}
	prepare := documentedCommands(t, string(page), "## Components for HTTP")
	for title, edited := range map[string]string{"### JavaScript": "chat/js/chat.js", "### Python": "chat/py/app.py"} {
		commands := documentedCommands(t, string(page), title)
		first := build(prepare + commands)
		prepare = ""
		again := build(`printf '\n"An edited program";\n' >> examples/` + edited + "\n" + commands)
		if !slices.EqualFunc(first, again, bytes.Equal) {
			t.Errorf("%s: the code of %d modules is different after an edit", title, len(again))
		}
	}
}

// codeOf returns the large parts of what the engine compiles for a component.
func codeOf(t *testing.T, e *Engine, path string) (code [][]byte) {
	t.Helper()
	wasm, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := e.link(wasm)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range plan.Modules {
		if c, _, ok := meter.Split(m); ok && len(c) >= 1<<20 { // others compile quickly
			code = append(code, c)
		}
	}
	return code
}

// The programs in docs/reference/building-guests.md are parts of the example.
func TestDocumentedProgramsAreInTheExample(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/building-guests.md")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"go": "go/main.go", "js": "js/chat.js", "python": "py/app.py", "rust": "rust/src/lib.rs"}
	blocks := regexp.MustCompile("(?ms)^```([a-z]+)\n(.*?)^```$").FindAllSubmatch(page, -1)
	for _, block := range blocks {
		language := string(block[1])
		if language == "console" {
			continue
		}
		program, err := os.ReadFile(examples + "chat/" + files[language])
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(program, block[2]) {
			t.Errorf("%s doesn't contain this:\n%s", files[language], block[2])
		}
		delete(files, language)
	}
	if len(files) > 0 {
		t.Errorf("the page shows nothing of %v", files)
	}
}

// documentedCommands returns the commands below a title.
func documentedCommands(t *testing.T, page, title string) string {
	t.Helper()
	_, section, found := strings.Cut(page, "\n"+title+"\n")
	section = regexp.MustCompile(`\n##+ `).Split(section, 2)[0]
	commands := regexp.MustCompile(`(?m)^\$ (.*)$`).FindAllStringSubmatch(section, -1)
	if !found || len(commands) == 0 {
		t.Fatalf("no commands below %q", title)
	}
	var script strings.Builder
	for _, c := range commands {
		script.WriteString(c[1] + "\n")
	}
	return script.String()
}
