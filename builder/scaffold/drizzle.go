package scaffold

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// drizzle-kit reads its configuration with a native program. So the deploy applies its files of SQL
// instead.

// drizzleSetting matches a setting of that configuration, with a text or the name of a variable.
var drizzleSetting = regexp.MustCompile(`^[^/]*?\b(dialect|out|url) *: *(?:['"\x60]([^'"\x60$]+)|process\.env\.(\w+))`)

// drizzleConfig returns the value of a setting, or else the variable that has it.
func (n *nodeProject) drizzleConfig(setting string) (value, variable string) {
	config, _ := os.ReadFile(n.local(n.sourceFile(path.Join(n.pkg, "drizzle.config")))) // a project needs none
	for part := range strings.SplitSeq(strings.ReplaceAll(string(config), ",", "\n"), "\n") {
		if m := drizzleSetting.FindStringSubmatch(part); m != nil && m[1] == setting {
			return m[2], m[3]
		}
	}
	return "", ""
}

// drizzleMigrations returns the directory of the migrations, or "" unless they are for SQLite.
func (n *nodeProject) drizzleMigrations() string {
	dialect, _ := n.drizzleConfig("dialect")
	out, _ := n.drizzleConfig("out")
	if dir := path.Join(n.pkg, cmp.Or(out, "drizzle")); dialect == "sqlite" && n.isDir(dir) {
		return dir
	}
	return ""
}

// replacesDrizzle reports whether a command is one of drizzle-kit. The deploy then does its job, or
// a note says what to do.
func (n *nodeProject) replacesDrizzle(c dockerfile.Command) bool {
	if path.Base(c.Args[0]) != "drizzle-kit" {
		return false
	}
	if len(c.Args) == 2 && c.Args[1] == "migrate" && n.drizzleMigrations() != "" {
		n.migrations = n.drizzleMigrations()
	} else {
		n.notef("%s doesn't run in a guest: run it on your machine. For SQLite, create migrations with `drizzle-kit generate`, "+
			"and name their directory in `migrations`", c)
	}
	return true
}

// followDrizzle adds the database that gets the migrations.
func (n *nodeProject) followDrizzle() {
	if n.migrations == "" || n.migrations != n.drizzleMigrations() {
		return
	}
	url, variable := n.drizzleConfig("url")
	if url = cmp.Or(url, n.variable(variable)); url != "" {
		n.takeDatabase(strings.TrimPrefix(url, "file:"))
	}
}
