// This program is PocketBase, with hooks and migrations in JavaScript, and static files.
// To extend it in Go, see https://pocketbase.io/docs/go-overview/.
package main

import (
	"log"
	"net/http"
	"os"

	"github.com/pocketbase/pocketbase"
	"github.com/pocketbase/pocketbase/apis"
	"github.com/pocketbase/pocketbase/core"
	"github.com/pocketbase/pocketbase/plugins/jsvm"
	"github.com/pocketbase/pocketbase/plugins/migratecmd"
	"github.com/pocketbase/pocketbase/tools/hook"
	"github.com/pocketbase/pocketbase/tools/osutils"
)

func main() {
	// In a cluster, the working directory is /, and /pb_data is the volume.
	app := pocketbase.NewWithConfig(pocketbase.Config{DefaultDataDir: "pb_data"})

	// This check warns about the version of an SQLite library that a cluster doesn't use.
	app.OnBootstrap().Unbind(pocketbase.ModerncDepsCheckHookId)

	jsvm.MustRegister(app, jsvm.Config{HooksDir: "pb_hooks", MigrationsDir: "pb_migrations", HooksPoolSize: 4})

	// Deployed files are read-only, so only `go run` writes the dashboard's changes as migrations.
	migratecmd.MustRegister(app, app.RootCmd, migratecmd.Config{
		Dir: "pb_migrations", TemplateLang: migratecmd.TemplateLangJS, Automigrate: osutils.IsProbablyGoRun(),
	})

	// The high number runs this after the hooks, which may have their own route for all paths.
	app.OnServe().Bind(&hook.Handler[*core.ServeEvent]{Func: servePublicFiles, Priority: 1000})

	if err := app.Start(); err != nil {
		log.Fatal(err)
	}
}

// servePublicFiles answers all other paths from pb_public. Unknown paths get its index.html.
func servePublicFiles(e *core.ServeEvent) error {
	const allPaths = "/{path...}"
	if !e.Router.HasRoute(http.MethodGet, allPaths) {
		e.Router.GET(allPaths, apis.Static(os.DirFS("pb_public"), true))
	}
	return e.Next()
}
