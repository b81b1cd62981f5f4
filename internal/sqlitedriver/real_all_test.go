//go:build all

package sqlitedriver_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the answers of the real drivers")

//test:large
func TestLargeRealDriversGiveTheRecordedAnswers(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it compiles five drivers for SQLite; run `make large`")
	}
	dir := t.TempDir()
	run := func(input string, command ...string) string {
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(dir, "node_modules"), "CGO_ENABLED=1", "GOFLAGS=-trimpath")
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), t.Output()
		output, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return string(output)
	}
	run("", "npm", "install", "--prefix", dir, "sqlite3@6.0.1", "better-sqlite3@13.0.3")
	run("", "go", "-C", "testdata/ask", "build", "-o", dir, "-ldflags", "-X github.com/ncruces/go-sqlite3/driver.driverName=")

	rows := readAnswers(t)
	var questions []string
	for _, row := range rows[1:] {
		questions = append(questions, row[0])
	}
	for column, driver := range rows[0][1:] {
		program := []string{filepath.Join(dir, "ask")}
		if strings.Contains(driver, "sqlite") {
			program = []string{"node", "testdata/ask.js"}
		}
		output := run(strings.Join(questions, "\n"), slices.Concat(program, []string{driver, filepath.Join(dir, driver+".db")})...)
		for n, answer := range strings.Split(strings.TrimSpace(output), "\n") {
			row := rows[n+1]
			for _, difference := range differences(row[0], answer, row[column+1]) {
				if !*update && !strings.Contains(difference, "COMPILER") {
					t.Errorf("%s: %s", driver, difference)
				}
			}
			row[column+1] = answer
		}
	}
	if *update {
		var text strings.Builder
		for _, row := range rows {
			text.WriteString(strings.Join(row, "\t") + "\n")
		}
		if err := os.WriteFile(answersFile, []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
