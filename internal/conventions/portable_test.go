package conventions

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// `wasmatrix dev` couldn't start on macOS, because no test ran the code for that system.
func TestTagPortableSelectsTheFilesOfMacOS(t *testing.T) {
	files := func(system, tags string) []string {
		cmd := exec.Command("go", "list", "-e", "-deps", "-tags="+tags, "-f",
			`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`, ".")
		cmd.Dir = root(t)
		cmd.Env = append(cmd.Environ(), "GOOS="+system)
		out, err := cmd.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("list the files for %s: %v", system, err)
		}
		return strings.Fields(string(out))
	}
	portable := files("linux", "portable")
	for _, file := range files("darwin", "") {
		if !slices.Contains(portable, file) && !strings.HasSuffix(file, "_darwin.go") {
			t.Errorf("%s can't run on Linux: add `|| portable` to its build constraint", file)
		}
	}
}
