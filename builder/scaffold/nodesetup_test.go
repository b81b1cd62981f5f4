package scaffold

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

func TestScriptForMigrationsBecomesAStep(t *testing.T) {
	for _, c := range []struct{ start, migrate, want, not string }{
		{
			"DB=a node web", "knex migrate:latest",
			`/app/a.db # wasmatrix exec shop.step-1 -- migrate:latest … step-1: … DB: "a" … release-step`, "count",
		},
		{"npm run migrate && node web", "knex migrate:latest", "exec shop.step-1 … step-1:", "step-2"},
		{"knex seed:run && node web", "knex migrate:latest", "step-1: … migrate:latest … step-2: … seed:run", "count"},
		{"node web", "node reset", "run `wasmatrix exec shop.step-1` … step-1: … count: 0", "# wasmatrix exec"},
		{"node web", "knex migrate:rollback && knex migrate:latest", "count: 0 … count: 0", "# wasmatrix exec"},
		{"node web", "prisma migrate deploy", "may lack its tables", "step-1"},
	} {
		got := adoptFiles(t, map[string]string{
			"package.json": fmt.Sprintf(`{"dependencies": {"knex": "3"}, "scripts": {"start": %q, "migrate": %q}}`, c.start, c.migrate),
			"web.js":       "", "reset.js": "", "a.db": sqltext.FileMagic,
			"node_modules/knex/package.json": `{"bin": "cli.js"}`, "node_modules/knex/cli.js": "",
		})
		if wantInOrder(t, got, c.want); strings.Contains(got, c.not) {
			t.Errorf("%s is in\n%s", c.not, got)
		}
	}
}

func TestMountPointsOfTheImageAreData(t *testing.T) {
	wantInOrder(t, adoptFiles(t, map[string]string{
		"package.json": `{"scripts": {"start": "node web"}}`, "web.js": "", ".dockerignore": "*\n!web.js\n!config",
		"Dockerfile":         "FROM node\nWORKDIR /srv\nRUN mkdir -p /srv/content config out\nCOPY . .\nVOLUME /srv/state",
		"content/pages/a.md": "", "config/a.json": "", "out/a.js": "", "docs/a.md": "",
	}), "mkdir: [/app/content, /app/content/pages, /app/out, /app/state, /srv/state] … ignored: content/* data: [content]")
}

func TestDeployAppliesTheMigrationsOfDrizzle(t *testing.T) {
	const config = "export default {\n  // out: './old',\n  dialect: 'sqlite', out: './db/sql', dbCredentials: { url: %s } };"
	common := sources{
		"package.json": `{"scripts": {"start": "node web", "db:migrate": "drizzle-kit migrate"}}`, "web.js": "",
		"db/sql/0000_a.sql": "", "drizzle.config.ts": fmt.Sprintf(config, "'file:app.db'"),
	}
	checkImages(t, common, map[string]imageCase{
		"script": {want: "migrations: db/sql … database: /app/app.db", not: "step-1"},
		"before the server, with a variable": {
			files: sources{
				"package.json":      `{"scripts": {"start": "drizzle-kit migrate && DB=/data/a.db node web"}}`,
				"drizzle.config.ts": fmt.Sprintf(config, "process.env.DB!"),
			},
			want: "migrations: db/sql … database: /data/a.db", not: "step-1",
		},
		"another database": {
			files: sources{"drizzle.config.ts": "export default { dialect: 'postgresql', out: 'db/sql' }"},
			want:  "`drizzle-kit migrate` doesn't run in a guest", not: "migrations: ",
		},
	})
}
