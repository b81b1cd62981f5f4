package scaffold

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

func TestSQLiteFilesThatGitTracksAreNoData(t *testing.T) {
	for name, c := range map[string]struct {
		program    map[string]string
		file, want string
		data       string
	}{
		"Node.js": {
			map[string]string{"package.json": `{"scripts": {"start": "node a.js"}}`, "a.js": ""},
			ignoreFile, "data/* … !data/places.db", "local.db",
		},
		"Prisma": {
			map[string]string{
				"package.json": `{"scripts": {"start": "node a.js"}, "dependencies": {"@prisma/client": "7"}}`, "a.js": "",
				prismaSchema: `datasource db { provider = "sqlite" }`, prismaMigrations + "/1/migration.sql": "",
			},
			"wasmatrix.yaml", "migrations: ", "data local.db seed/empty.db",
		},
		"Go": {
			map[string]string{"go.mod": "module example.com/shop", "main.go": aServer},
			"wasmatrix.yaml", "data/places.db:/data/places.db … seed/empty.db:/seed/empty.db", "local.db",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, tree := t.TempDir(), fstest.MapFS{".gitignore": {Data: []byte("data")}}
			for _, name := range []string{"seed/empty.db", "data/places.db", "local.db"} {
				tree[name] = &fstest.MapFile{Data: []byte(sqltext.FileMagic)}
			}
			for name, text := range c.program {
				tree[name] = &fstest.MapFile{Data: []byte(text)}
			}
			if err := os.CopyFS(dir, tree); err != nil {
				t.Fatal(err)
			}
			for _, args := range [][]string{{"init"}, {"add", "--force", "seed", "data"}} {
				if out, err := exec.Command("git", append([]string{"-C", dir}, args...)...).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			app, err := Adopt(dir, Choices{})
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(app.Data, " "); got != c.data {
				t.Errorf("the data are %s", got)
			}
			text, _ := os.ReadFile(filepath.Join(dir, c.file))
			wantInOrder(t, string(text), c.want)
		})
	}
}
