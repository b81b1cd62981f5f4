package scaffold

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// Prisma migrates with a native program. So the deploy applies its files of SQL instead.
const prismaSchema, prismaMigrations = "prisma/schema.prisma", "prisma/migrations"

var (
	prismaOnSQLite = regexp.MustCompile(`(?m)^[^/\n]*provider *= *"sqlite"`)
	prismaInScript = regexp.MustCompile(`(?m)^[^/\n]*engineType *= *"client"`)
	prismaSeed     = regexp.MustCompile(`(?m)^[^/\n]*\bseed: *['"]([^'"\n]+)`)
	majorVersion   = regexp.MustCompile(`\d+`)
)

func (n *nodeProject) prismaHas(setting *regexp.Regexp) bool {
	schema, _ := os.ReadFile(n.local(path.Join(n.pkg, prismaSchema))) // a project needs none
	return n.uses("@prisma/client") && setting.Match(schema)
}

// replacesPrisma reports whether the deploy does the job of a command.
func (n *nodeProject) replacesPrisma(c dockerfile.Command) bool {
	return strings.HasPrefix(shellLine(c.Args), "prisma migrate ") && n.prismaHas(prismaOnSQLite) &&
		n.has(path.Join(n.pkg, prismaMigrations))
}

// prismaSeed returns the script that a command `prisma db seed` runs, or "".
func (n *nodeProject) prismaSeed(c dockerfile.Command) string {
	pkg := n.packageAt(c.Dir)
	config, _ := os.ReadFile(n.local(n.sourceFile(path.Join(pkg, "prisma.config")))) // a project needs none
	if m := prismaSeed.FindSubmatch(config); m != nil {
		return string(m[1])
	}
	return n.manifestOf(pkg).Prisma.Seed
}

// findPrismaMigrations takes the migrations of Prisma, if they are for SQLite.
func (n *nodeProject) findPrismaMigrations() {
	if dir := path.Join(n.pkg, prismaMigrations); n.uses("@prisma/client") && n.prismaHas(prismaOnSQLite) && n.has(dir) {
		n.migrations = dir
	}
}

// followPrisma adds the generator, and the database that gets the migrations.
func (n *nodeProject) followPrisma() {
	if !n.uses("@prisma/client") || !n.has(path.Join(n.pkg, prismaSchema)) {
		return
	}
	const generate = "prisma generate"
	isRecipe := slices.ContainsFunc(n.image.Steps, func(s dockerfile.Step) bool { return s.Kind == dockerfile.Builds })
	commands := strings.Join(n.buildLines(), "") + n.manifest.Scripts["build"]
	if n.uses("prisma") && !isRecipe && !strings.Contains(commands, generate) {
		at := slices.IndexFunc(n.builds, func(b buildLine) bool { return b.installs && (b.dir == n.pkg || b.dir == ".") })
		n.builds = slices.Insert(n.builds, at+1, buildLine{dir: n.pkg, text: "npx --no-install " + generate})
	}
	major, err := strconv.Atoi(majorVersion.FindString(n.manifest.Dependencies["@prisma/client"]))
	if err == nil && major < 7 && !n.prismaHas(prismaInScript) {
		n.notef("@prisma/client %d can't work, because its engine is a native add-on: "+
			`upgrade to version 7, or use a driver adapter and engineType = "client" from 6.16 on`, major)
	}
	if !n.prismaHas(prismaOnSQLite) {
		n.notef("Prisma's commands don't run in a guest: run `prisma migrate deploy` on your machine before each deploy")
		return
	}
	if n.migrations == "" {
		n.notef("the database gets its tables from %s: create them with `prisma migrate dev`, and add `migrations: %[1]s`",
			prismaMigrations)
		return
	}
	if file, ok := strings.CutPrefix(n.variable("DATABASE_URL"), "file:"); ok {
		n.takeDatabase(file)
	}
}
