package scaffold

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// adoptFiles returns the error, or what init writes and advises, with single spaces.
func adoptFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, tree := filepath.Join(t.TempDir(), "shop"), fstest.MapFS{}
	for name, text := range files {
		tree[path.Join("shop", name)] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(filepath.Dir(dir), tree); err != nil {
		t.Fatal(err)
	}
	if !IsProject(dir) {
		return fmt.Sprint(CheckUnused(dir))
	}
	app, err := Adopt(dir, Choices{})
	if err != nil {
		return err.Error()
	}
	text, _ := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
	ignored, _ := os.ReadFile(filepath.Join(dir, ignoreFile))
	deploy, _ := app.Commands()
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s ignored: %s data: %s", text, deploy, ignored, app.Data)), " ")
}

func wantInOrder(t *testing.T, got, want string) {
	t.Helper()
	rest, found := got, false
	for part := range strings.SplitSeq(want, " … ") {
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("missing %s in\n%s", part, got)
		}
	}
}

func TestInitFollowsTheStartScript(t *testing.T) {
	for start, want := range map[string]string{
		"node ./bin/www":                      `module: "bin/www" build: "npm run build" … project: . … deploy --build`,
		"node build":                          `module: "build/index.js"`,
		"node dist/main":                      `module: "dist/main.js"`,
		"nest start":                          `module: "dist/main.js"`,
		"node web --dir=./bin":                `args: [--dir=./bin] … writable-files: true`,
		"node .":                              `module: "web.js"`,
		"nodemon -w src web":                  `module: "web.js"`,
		"fastify start -p $PORT web.js":       `module: "node_modules/fastify-cli/cli.js" … args: [start, -p, "8080", web.js]`,
		"A=1 cross-env B='x y' node web -r":   `args: [-r] env: A: "1" B: "x y"`,
		"npm run serve -- --b":                `args: [--a, --b] … step-1: module: "bin/www"`,
		"run-s build serve":                   `module: "web.js" build: "npm run build" args`,
		"npx knex migrate:latest && node web": `step-1: module: "node_modules/knex/cli.js" args: ["migrate:latest"] … release-step`,
		"tsc -p x && mkdir -p a && node web":  `build: "npm run build && npx --no-install tsc -p x" … mkdir: [/app/a]`,
		"node -r dotenv/config -r ./a web":    `NODE_OPTIONS: "--require ./a"`,
		"node --max-http-header-size 9 web":   `NODE_OPTIONS: "--max-http-header-size=9"`,
		"node --expose-gc web":                "--expose-gc of node is left out",
		"node --env-file vars web":            "app-secrets: [KEY] … --env-file .env.production.local ignored: vars",
		"KEY=$KEY dotenv -e vars -- node web": "reads $KEY … app-secrets: [KEY]",
		"node --env-file=none web":            "provide that file",
		"sh start.sh x":                       `args: [x] env: A: "1"`,
		"node bin/www & node web":             "`node bin/www` of the script start is left out",
		"sequelize db:migrate && node web":    "install the project's packages first",
		"next start":                          "docs/reference/frameworks.md … Nothing was created",
		"cd bin && node www":                  `module: "bin/www" … PWD: "/app/bin"`,
		"node web | pino-pretty":              "`pino-pretty` of the script start is left out … web.js",
		"npm start":                           "in an endless loop",
		"node 'web":                           "read the script",
		"":                                    "found no server",
	} {
		t.Run(start, func(t *testing.T) {
			wantInOrder(t, adoptFiles(t, map[string]string{
				"package.json": fmt.Sprintf(`{"main": "web.js", "dependencies": {"knex": "3", "fastify-cli": "7", "sequelize-cli": "6"},
					"scripts": {"start": %q, "build": "tsc", "preserve": "./bin/www", "serve": "node web --a"}}`, start),
				"web.js": "", "bin/www": "#!/usr/bin/env node", "vars": "KEY=1", "start.sh": "set -e\nexport A=1\nexec node web \"$@\"",
				"node_modules/knex/package.json": `{"bin": "cli.js"}`, "node_modules/knex/cli.js": "",
				"node_modules/fastify-cli/package.json": `{"bin": {"fastify": "cli.js"}}`, "node_modules/fastify-cli/cli.js": "",
			}), want)
		})
	}
}

func TestSvelteKitNeedsNoStartScript(t *testing.T) {
	wantInOrder(t, adoptFiles(t, map[string]string{
		"package.json":   `{"scripts": {"build": "vite build"}, "devDependencies": {"@sveltejs/adapter-node": "5"}}`,
		"pnpm-lock.yaml": "",
	}), `module: "build/index.js" build: "pnpm run build"`)
}

func TestFrameworksGetTheServerOfTheirBuild(t *testing.T) {
	const next = `module: ".next/standalone/server.js" build: "npm install && export NEXT_PRIVATE_STANDALONE=true ` +
		`NEXT_PRIVATE_OUTPUT_TRACE_ROOT=\"$(pwd -P)\" && npm run build" … ` +
		`project: .next/standalone … ".next/static:/app/.next/static" - "public:/app/public" process`
	for _, c := range []struct{ uses, start, config, want string }{
		{"next", "next start -p 4000", "// output: 'export'", next},
		{"next", "node .next/standalone/server.js", "", next},
		{"next", "node web && next start", "", next + ` … module: "web.js" project: . # the process sees these files in /app process`},
		{"next", "node web", "", `module: "web.js" build: "npm install && npm run build" project: . `},
		{"next", "next start", "export default { output: 'export' }", "docs/reference/sites.md"},
		{"nuxt", "", "", `module: ".output/server/index.mjs" … ignored: !build node_modules .nuxt`},
		{"@astrojs/node", "astro dev", "", `allowedDomains … module: "dist/server/entry.mjs"`},
		{"astro", "astro dev", "", "docs/reference/sites.md"},
		{"@react-router/serve", "node web ./build/server/index.js", "", "ignored: !build"},
	} {
		wantInOrder(t, adoptFiles(t, map[string]string{
			"package.json":    fmt.Sprintf(`{"scripts": {"build": "b", "start": %q}, "dependencies": {%q: "1"}}`, c.start, c.uses),
			"next.config.mjs": c.config, "public/a.png": "", "web.js": "", ".dockerignore": "build",
		}), c.want)
	}
}

func TestMemberOfAWorkspaceIsABundle(t *testing.T) {
	wantInOrder(t, adoptFiles(t, map[string]string{
		"package.json": `{"dependencies": {"express": "5"}}`, "../node_modules/express/index.js": "",
		"server.js": "", "views/a.ejs": "", "a.db": sqltext.FileMagic,
	}), `./a.db /a.db … module: "server.js" files: … "views:/views"`)
}

func TestSecretsAndDataStayOutOfTheDeploy(t *testing.T) {
	got := adoptFiles(t, map[string]string{
		"package.json": `{"scripts": {"start": "MODE=a node web"}}`, "web.js": "", ".env": "PIN=sesame\nMODE=sesame\nNONE=",
		".gitignore": "/storage/\ndb.json", "storage/a.js": "", "db.json": "", "data/countries.csv": "", "public/uploads/a.png": "",
		"src/uploads/routes.js": "", "uploads/.gitkeep": "", "db/main": sqltext.FileMagic, "test/a.db": sqltext.FileMagic,
	})
	wantInOrder(t, got, `unset: NONE … put shop.web ./db/main /app/db/main … app-secrets: [PIN] … --env-file .env.production.local `+
		`ignored: db.json public/uploads/* storage/* uploads/* … data: [db/main db.json public/uploads storage]`)
	if strings.Contains(got, "sesame") {
		t.Errorf("a value is in %s", got)
	}
}

func TestOtherProjectsGetNoTemplate(t *testing.T) {
	for _, name := range strings.Fields("Cargo.toml app.py Gemfile index.html server.js src/A.java api/package.json package.json") {
		wantInOrder(t, adoptFiles(t, map[string]string{name: ""}), name)
	}
	wantInOrder(t, adoptFiles(t, map[string]string{"server.js": ""}), "package.json")
	wantInOrder(t, adoptFiles(t, map[string]string{"Dockerfile": "", "app.py": ""}), "Python … --template python")
	wantInOrder(t, adoptFiles(t, map[string]string{"README.md": "", "LICENSE": "", ".github/a.js": ""}), "<nil>")
}

func TestFreshCloneGetsRulesForItsData(t *testing.T) {
	wantInOrder(t, adoptFiles(t, map[string]string{
		"package.json": `{"scripts": {"start": "node web"}}`, "web.js": "", "storage/seed.json": "",
		".gitignore": "# a.log\nnode_modules\ndist\ndb.json\n/data/\nuploads/*\nlogs\n*.log\nstorage/*.json\n!storage/seed.json\n!\n",
	}), "ignored: db.json data/* uploads/* logs/* *.log storage/*.json !storage/seed.json data: []")
}

func TestDirectoriesOfUploadsExistInTheGuest(t *testing.T) {
	wantInOrder(t, adoptFiles(t, map[string]string{
		"package.json": `{"scripts": {"start": "node web"}}`, "web.js": "",
		"uploads/avatars/x64/.gitkeep": "", "uploads/2026/a.png": "",
	}), "mkdir: [/app/uploads/avatars, /app/uploads/avatars/x64] … ignored: uploads/* data:")
}

func TestServerGetsTheEnvFilesOfItsLoader(t *testing.T) {
	const one, both = "deploy --env-file .env.production.local ignored", "deploy --env-file .env.production ignored"
	for _, c := range []struct{ loader, start, code, want string }{
		{"dotenv", "node web", "require('dotenv').config(); process.env.production", ".env.production isn't deployed … " + one},
		{"dotenv", "node web", "config({ path: `.env.${process.env.NODE_ENV}` })", both},
		{"dotenv", "node web", "config({ path: '.env.' + mode })", both},
		{"dotenv", "node web", "config({ path: __dirname + '/.env.production' })", both},
		{"vite", "dotenv -- node web", "", one},
		{"dotenv-flow", "node web", "", both},
		{"next", "node web", "", both},
	} {
		wantInOrder(t, adoptFiles(t, map[string]string{
			"package.json": fmt.Sprintf(`{"scripts": {"start": %q}, "dependencies": {%q: "1"}}`, c.start, c.loader),
			"web.js":       c.code, ".env": "PIN=1", ".env.production": "PIN=2", ".env.local": "PIN=3",
			"node_modules/a/index.js": "'.env.production'",
		}), c.want)
	}
}

func TestServerGetsOnlyItsOwnEnvFiles(t *testing.T) {
	for _, start := range []string{
		"node --env-file=.env.admin step && node --env-file=.env web", "dotenv -e .env.admin -- npm run step && node web",
	} {
		wantInOrder(t, adoptFiles(t, map[string]string{
			"package.json": fmt.Sprintf(`{"scripts": {"start": %q, "step": "node step"}}`, start), "web.js": "", "step.js": "",
			".env": "DB=user\nA=1", ".env.admin": "DB=admin\nA=1\nROOT=1", "config/config.env": "PIN=1",
		}), `secret set shop.step-1.DB … config/config.env isn't deployed … app-secrets: [A, DB] … "step.js" app-secrets: [A] … `+
			"secret: DB: shop.step-1.DB ROOT: shop.step-1.ROOT wasmatrix deploy --env-file .env.production.local ignored:")
	}
}

func TestMemberOfAWorkspaceIsDeployedWithIt(t *testing.T) {
	for scripts, want := range map[string]string{
		`"start": "mkdir -p up && knex migrate:latest && DB=$PWD/a.db node web"`: `build mail before each deploy … ` +
			`deployed, also ../infra; … ` +
			`DB: "/app/shop/a.db" PWD: "/app/shop" project: .. … mkdir: [/app/shop/up] … module: "../node_modules/knex/cli.js" … ` +
			`PWD: "/app/shop" project: .. … ignored: ../front !../lib/mail/dist data:`,
		`"start": "next start", "build": "next build"`: `module: ".next/standalone/shop/server.js" ` +
			`build: … $(cd .. && pwd -P) … pnpm run build … ` +
			`project: .next/standalone … ".next/static:/app/shop/.next/static"`,
	} {
		wantInOrder(t, adoptFiles(t, map[string]string{
			"package.json": `{"scripts": {` + scripts + `}, "dependencies": {"knex": "3", "mail": "*", "next": "16"}}`, "web.js": "",
			"../pnpm-workspace.yaml": "packages: [shop, front, lib/*]", "../infra/state": "",
			"../pnpm-lock.yaml": "", "../.dockerignore": "**/dist",
			"../node_modules/knex/package.json": `{"bin": "cli.js"}`,
			"../front/package.json":             `{"name": "front", "scripts": {"dev": "vite"}}`,
			"../lib/mail/package.json":          `{"name": "mail", "scripts": {"dev": "tsc -w", "build": "tsc"}}`,
		}), want)
	}
}

func TestProjectBelowAWorkspaceNeedNotBeItsMember(t *testing.T) {
	for workspaces, want := range map[string]string{
		`["other/*"]`: "deployed as a bundle", `["./*"]`: "project: ..", `{"packages": ["**"]}`: "project: ..",
	} {
		wantInOrder(t, adoptFiles(t, map[string]string{
			"package.json": `{"scripts": {"start": "node web"}, "dependencies": {"knex": "3"}}`, "web.js": "",
			"../package.json": `{"workspaces": ` + workspaces + `}`, "../node_modules/knex/package.json": "{}",
		}), want)
	}
}

func TestTopOfAWorkspaceNamesItsMembers(t *testing.T) {
	got := adoptFiles(t, map[string]string{"package.json": `{"scripts": {"prod": "pnpm -F a prod"}, "workspaces": ["apps/*"]}`})
	wantInOrder(t, got, "run init in the server's own directory, among apps/*")
}

func TestDeployAppliesTheMigrationsOfPrisma(t *testing.T) {
	for _, c := range []struct{ version, provider, want string }{
		{"^7.1", "sqlite", `^# .wasmatrix … migrations: prisma/migrations … prisma generate" … database: /app/dev.db`},
		{"^6.2", "sqlite", "@prisma/client 6 can't work"},
		{"7", "postgresql", "is left out … run `prisma migrate deploy` on your machine"},
	} {
		got := adoptFiles(t, map[string]string{
			"package.json": fmt.Sprintf(`{"scripts": {"start": "prisma migrate deploy && node web"},
				"dependencies": {"@prisma/client": %q, "prisma": "7"}}`, c.version),
			"web.js": "", ".env": `DATABASE_URL="file:./dev.db"`, "node_modules/a": "", "uploads/.keep": "",
			"prisma/schema.prisma": fmt.Sprintf("datasource db {\n provider = %q\n}", c.provider), "prisma/migrations/1/migration.sql": "",
		})
		wantInOrder(t, "^"+got, c.want)
	}
}

func TestDependenciesThatCannotWorkAreNamed(t *testing.T) {
	wantInOrder(t, "^"+adoptFiles(t, map[string]string{
		"package.json": `{"scripts": {"start": "node web"},
			"dependencies": {"re2": "1", "sharp": "1", "sqlite3": "6", "odd": "1", "bufferutil": "4"}}`,
		"web.js": "", "node_modules/sqlite3/binding.gyp": "", "node_modules/odd/binding.gyp": "",
		"node_modules/bufferutil/binding.gyp": "",
	}), "^# odd can't work: it is a native add-on … WebAssembly # re2 can't work … use re2js app:")
}
