package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/builder/scaffold"
	"github.com/wasmatrix/wasmatrix/builder/toolchain"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func initCommand() *cli.Command {
	return &cli.Command{
		Name:      "init",
		Usage:     "create a new app, or an app file for an existing project",
		ArgsUsage: "[DIR]",
		Description: "Writes an app with a page, an API, a migration and a test into DIR, or else into\n" +
			"this directory. The static template has only pages and a test, and pocketbase is\n" +
			"a small program that embeds PocketBase. The app gets the name of the directory,\n" +
			"and `wasmatrix dev` runs it.\n\n" +
			"No file is overwritten. An existing README.md or .gitignore is kept; if another\n" +
			"file of the app exists, nothing is created.\n\n" +
			"In an existing Go project or Node.js server project, init writes an app file\n" +
			"that runs the program as a process. It takes the build, arguments, variables,\n" +
			"files and volume from the Dockerfile and the Compose file. A Makefile and the\n" +
			"scripts of package.json fill in what is missing, and the variables in .env\n" +
			"become secrets. In a Cargo project, init writes the build for WASI, and names\n" +
			"the crates and the code that won't work. Other projects get a template only\n" +
			"with --template.",
		Flags: []cli.Flag{
			&cli.StringFlag{
				Name: "template", Aliases: []string{"t"}, Value: scaffold.Templates[0].Name, EnvVars: flags.Env("template"),
				Usage: "the `TEMPLATE` of the app: go, js, rust, axum, python, static or pocketbase",
			},
			&cli.StringFlag{
				Name: "program", EnvVars: flags.Env("program"),
				Usage: "in a Go project, the `DIR` of the program to run, relative to the project; in a Cargo project, its name",
			},
			&cli.StringFlag{
				Name: "dockerfile", EnvVars: flags.Env("dockerfile"),
				Usage: "in an existing project, read this `FILE` as the Dockerfile, relative to the project; " +
					"the word none ignores all Dockerfiles",
			},
			&cli.StringFlag{
				Name: "service", EnvVars: flags.Env("service"),
				Usage: "in an existing project, take the Compose service with this `NAME` as the server; the word none ignores Compose",
			},
		},
		Action: initApp,
	}
}

func initApp(c *cli.Context) error {
	if c.Args().Len() > 1 {
		return usage.Errorf(c, "unexpected argument %q; choose a template with --template", c.Args().Get(1))
	}
	template, err := chosenTemplate(c)
	if err != nil {
		return err
	}
	dir := filepath.Clean(c.Args().First())
	if c.String("program") != "" && (c.IsSet("template") || !scaffold.IsGoProject(dir) && !scaffold.IsRustProject(dir)) {
		return usage.Errorf(c, "--program needs a directory with a go.mod or a Cargo.toml, and no --template")
	}
	if c.String("dockerfile") != "" && (c.IsSet("template") || !scaffold.IsProject(dir) || scaffold.IsRustProject(dir)) {
		return usage.Errorf(c, "--dockerfile needs a directory with a go.mod or a package.json, and no --template")
	}
	if !c.IsSet("template") {
		if scaffold.IsProject(dir) {
			return adoptProject(c, dir)
		}
		if err := scaffold.CheckUnused(dir); err != nil {
			return err
		}
	}
	ctx, release := exit.UntilEnded(c.Context)
	defer release()
	app, err := template.Create(ctx, dir)
	if err != nil {
		return err
	}
	printNextSteps(c.App.Writer, template, app.Name, dir)
	user := output.IO{Err: c.App.ErrWriter}
	if len(app.Kept) > 0 {
		user.Note("kept your %s", strings.Join(app.Kept, " and "))
	}
	if len(app.Unignored) > 0 {
		user.Note("add these lines to .gitignore: %s", strings.Join(app.Unignored, " "))
	}
	for _, advice := range toolchain.Missing(ctx, dir, template.Needs) {
		user.Note("%s", advice)
	}
	return nil
}

func adoptProject(c *cli.Context, dir string) error {
	user := output.IO{Err: c.App.ErrWriter}
	choices := scaffold.Choices{Module: c.String("program"), Dockerfile: c.String("dockerfile"), Service: c.String("service")}
	if user.Interactive() {
		choices.Ask = func(programs []string) string { return askForProgram(user, programs) }
	}
	isRust := scaffold.IsRustProject(dir)
	if isRust {
		choices.RustVersion = toolchain.RustVersion(c.Context, dir)
	}
	app, err := scaffold.Adopt(dir, choices)
	if err != nil {
		return err
	}
	runs := app.Module
	if runs == "." {
		runs = "the program in the top directory"
	}
	if app.Dockerfile != "" {
		runs += ", with settings from " + app.Dockerfile
	}
	dev := "wasmatrix dev"
	if app.HasComposeValues {
		dev += " --env-file " + scaffold.ComposeEnvFile
	}
	fmt.Fprintf(c.App.Writer, "Wrote %s for the app %s. It runs %s.\nCheck its arguments and grants, and run `%s`.\n",
		output.Clean(filepath.Join(dir, "wasmatrix.yaml")), app.App, output.Clean(runs), dev)
	if app.HasComposeValues {
		fmt.Fprintf(c.App.Writer, "\n%s has the secrets that Compose gives the container on this machine. Check that they are\n"+
			"production's. Git ignores that file; keep it out of Docker's images, too.\n", scaffold.ComposeEnvFile)
	}
	deploy, copyData := app.Commands()
	if len(app.Unset) > 0 {
		fmt.Fprintf(c.App.Writer, "\nWrite production's values of these variables into %s, and keep that file out of git: %s\n",
			scaffold.ProductionEnvFile, output.Clean(strings.Join(app.Unset, ", ")))
	}
	if deploy != "wasmatrix deploy" || len(app.EnvFiles)+len(copyData) > 0 {
		fmt.Fprintf(c.App.Writer, "\nTo deploy it, run this in its directory:\n\n    %s\n", output.Clean(deploy))
	}
	if strings.Contains(deploy, "--env-file") && !app.InsertsValues {
		fmt.Fprint(c.App.Writer, "\nThe cluster keeps the values, so later deploys need no --env-file.\n")
	}
	if len(copyData) > 0 {
		fmt.Fprint(c.App.Writer, "\nThe app starts without its uploads and databases. To copy them in, run this after the deploy:\n\n")
	}
	for _, command := range copyData {
		fmt.Fprintf(c.App.Writer, "    %s\n", output.Clean(command))
	}
	if app.HasDatabases {
		fmt.Fprint(c.App.Writer, "\n`volume put` asks before it replaces the database that the app has created. Scripts need --yes.\n")
	}
	if isRust {
		app.Notes = append(app.Notes, toolchain.Missing(c.Context, dir, strings.Join(app.Builds, "\n")+"\n"+app.Needs)...)
	}
	for _, note := range app.Notes {
		user.Note("%s", note)
	}
	return nil
}

// askForProgram returns the program whose number or path the user types, or "" if the input ends.
func askForProgram(user output.IO, programs []string) string {
	for n, program := range programs {
		fmt.Fprintf(user.Err, "%3d  %s\n", n+1, output.Clean(program))
	}
	for lines := bufio.NewScanner(os.Stdin); ; {
		fmt.Fprintf(user.Err, "Which program is the server? [1-%d] ", len(programs))
		if !lines.Scan() {
			fmt.Fprintln(user.Err)
			return ""
		}
		for n, program := range programs {
			if answer := strings.TrimSpace(lines.Text()); answer == strconv.Itoa(n+1) || answer == program || "./"+answer == program {
				return program
			}
		}
	}
}

func chosenTemplate(c *cli.Context) (scaffold.Template, error) {
	name := cmp.Or(strings.ToLower(c.String("template")), scaffold.Templates[0].Name)
	short := map[string]string{
		"golang": "go", "rs": "rust", "py": "python", "python3": "python", "html": "static", "pb": "pocketbase",
		"javascript": "js", "ts": "js", "typescript": "js", "node": "js",
	}
	template, ok := scaffold.Find(cmp.Or(short[name], name))
	if ok {
		return template, nil
	}
	return template, usage.Errorf(c, "--template %q: must be go, js, rust, axum, python, static or pocketbase", c.String("template"))
}

func printNextSteps(w io.Writer, t scaffold.Template, app, dir string) {
	fmt.Fprintf(w, "Created the app %s from the template %s. Next:\n\n", app, t.Name)
	if dir != "." {
		fmt.Fprintf(w, "    cd %s\n", output.Clean(shellPath(dir)))
	}
	width := max(len(t.Test), len("wasmatrix deploy"))
	fmt.Fprintf(w, "    %-*s  # run it on this machine\n", width, "wasmatrix dev")
	fmt.Fprintf(w, "    %-*s  # test it\n", width, t.Test)
	fmt.Fprintf(w, "    %-*s  # run it on your cluster\n", width, "wasmatrix deploy")
}

var plainPath = regexp.MustCompile(`^[\pL\pN_./-]+$`)

// shellPath returns a path as an argument for a shell.
func shellPath(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
