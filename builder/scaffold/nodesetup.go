package scaffold

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

var (
	// migrationScripts are the usual names of such a script, the likeliest first.
	migrationScripts = strings.Fields("migrate:prod migrate:deploy migrate:latest migrate:up migration:run db:migrate migrate")
	// migrationTool matches the commands that apply only pending migrations.
	migrationTool = regexp.MustCompile(`^(knex .*migrate:latest|sequelize(-cli)? .*db:migrate|typeorm .*migration:run|` +
		`(node-pg-migrate|db-migrate|migrate-mongo) (.* )?up)( |$)`)
)

// takeMigrations adds steps for a script that users run before the first start. A script that may
// do more than apply pending migrations runs only on request.
func (n *nodeProject) takeMigrations() {
	scripts := only(migrationScripts, func(name string) bool { return n.manifest.Scripts[name] != "" })
	if len(scripts) == 0 || n.Dockerfile != "" && len(n.steps) > 0 { // the image prepares its database
		return
	}
	all, err := n.expandScript(dockerfile.Command{Dir: cmp.Or(n.startDir, projectDir)}, scripts[0], nil)
	var steps []program
	for _, c := range all {
		if n.replacesTool(c) {
			return
		}
		var step program
		if step, err = n.programOf(c); err != nil {
			break
		}
		if slices.ContainsFunc(n.steps, func(other program) bool {
			return other.module == step.module && (other.migrates || slices.Equal(other.args, step.args))
		}) {
			return // the start script migrates
		}
		step.onRequest = len(all) > 1 || !step.migrates
		steps = append(steps, step)
	}
	if err != nil {
		n.notef("the script %s is left out, so the database may lack its tables: %s", scripts[0], err)
		return
	}
	for i, step := range steps {
		for name, value := range n.server.env { // such as the path of the database
			if step.env[name] == "" && name != "NODE_OPTIONS" {
				step.env[name] = value
			}
		}
		if line := shellLine(all[i].Args); step.onRequest {
			n.notef("if the app needs `%s` of the script %s, run `%s` after the deploy", line, scripts[0], n.execLine(len(n.steps), step))
			n.steps = append(n.steps, step)
		} else {
			n.notef("`%s` of the script %s runs once for each release, before any other step", line, scripts[0])
			n.steps = slices.Insert(n.steps, 0, step) // the other steps may need its tables
		}
	}
}

// migrateCopies repeats the migrations for copied databases, which replace the migrated ones.
func (n *nodeProject) migrateCopies() {
	isDatabase := func(name string) bool { return isSQLite(n.local(name)) }
	n.HasDatabases = slices.ContainsFunc(n.Data, func(name string) bool { return n.holds(name, isDatabase) })
	for i, step := range n.steps {
		if n.HasDatabases && step.migrates && !step.onRequest {
			n.afterCopy = append(n.afterCopy, n.execLine(i, step))
		}
	}
}

func (p *project) execLine(index int, step program) string {
	return strings.TrimSuffix("wasmatrix exec "+stepName(p.App, index)+" -- "+shellLine(step.args), " -- ")
}

// replacesTool reports whether a command is a tool for migrations that can't run in a guest.
func (n *nodeProject) replacesTool(c dockerfile.Command) bool {
	return n.replacesPrisma(c) || n.replacesDrizzle(c)
}

// variable returns the value that the server gets for a variable.
func (n *nodeProject) variable(name string) string {
	variables, _ := n.readEnvFiles(n.EnvFiles) // takeDotEnv has read them
	return cmp.Or(n.server.env[name], variables[name])
}

// takeDatabase names the file that gets the migrations. Its path may end with options.
func (n *nodeProject) takeDatabase(file string) {
	if n.database, _, _ = strings.Cut(file, "?"); !path.IsAbs(file) {
		n.database = path.Join(n.server.dir, n.database)
	}
}
