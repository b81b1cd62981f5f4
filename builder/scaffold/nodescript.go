package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

const (
	// maxFollowed ends scripts that start each other in a circle.
	maxFollowed = 64
	// defaultPort is the PORT of a guest.
	defaultPort = "8080"
	// envFilesVariable passes the files of a wrapper such as dotenv to the commands that it starts,
	// one on each line.
	envFilesVariable = "WASMATRIX_ENV_FILES"
	// nodeOptions are the options of node and its stand-ins that take the next word as their value.
	nodeOptions = "-r --require --import --loader --experimental-loader --env-file --env-file-if-exists -C --conditions --title " +
		"--watch-path --disable-warning --unhandled-rejections --dns-result-order --max-http-header-size -P --project --tsconfig"
	nodemonOptions = "-w --watch -e --ext -i --ignore -d --delay --config --signal -x --exec"
)

var (
	// runners start a file, as node does.
	runners = strings.Fields("node nodejs nodemon node-dev tsx ts-node ts-node-esm ts-node-dev")
	// frontEnds have servers that need compilers or child processes.
	frontEnds = strings.Fields("next nuxt nuxi vite astro ng react-scripts vue-cli-service gatsby parcel webpack webpack-dev-server")
	// spawners do their work in child processes.
	spawners = strings.Fields("concurrently run-p npm-run-all pm2 pm2-runtime forever turbo nx lerna prisma electron")

	buildScript = regexp.MustCompile(`^(build|compile)\b|:build$`)
	// builtInHook matches the modules for --require whose job the deploy does.
	builtInHook   = regexp.MustCompile(`^(dotenv|ts-node|tsx|tsconfig-paths|source-map-support|esbuild-register|@swc-node)(/|$)`)
	shellVariable = regexp.MustCompile(`\$\{?([A-Za-z_]\w*)`)
	plainWord     = regexp.MustCompile(`^[\w./:=@,+-]+$`)
)

// expandScript returns the commands of a script of the package, after those of its pre script.
func (n *nodeProject) expandScript(from dockerfile.Command, name string, args []string) ([]dockerfile.Command, error) {
	scripts := n.manifestOf(n.packageAt(from.Dir)).Scripts
	before, err := n.expandText(from, scripts["pre"+name])
	if err != nil {
		return nil, err
	}
	if scripts["post"+name] != "" {
		n.notef("the script post%s is left out", name)
	}
	own, err := n.expandText(from, scripts[name]+" "+shellLine(args))
	return append(before, own...), err
}

func (n *nodeProject) expandText(from dockerfile.Command, text string) (all []dockerfile.Command, _ error) {
	if n.followed++; n.followed > maxFollowed {
		return nil, errors.New("the scripts start each other in an endless loop")
	}
	commands, err := n.image.Run(from.Script(text))
	if err != nil {
		return nil, fmt.Errorf("read the script `%.80s`: %w", text, err)
	}
	for _, m := range shellVariable.FindAllStringSubmatch(text, -1) {
		if from.Env[m[1]] == "" && m[1] != "PWD" {
			n.notef("a script reads $%s, and init doesn't take it from your shell: check args and env", m[1])
		}
	}
	for _, c := range commands {
		some, err := n.expand(c)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// expand replaces a command that only starts others with those commands.
func (n *nodeProject) expand(c dockerfile.Command) ([]dockerfile.Command, error) {
	c.Args = slices.Clone(c.Args)
	if len(c.Args) > 1 && c.Args[0] == "node" && strings.Contains(c.Args[1], "node_modules/prisma/") {
		c.Args = append([]string{"prisma"}, c.Args[2:]...)
	}
	if base := path.Base(c.Args[0]); strings.Contains(c.Args[0], "bin/") && (base == "node" ||
		slices.Contains(dockerfile.PackageManagers, base) || strings.Contains(c.Args[0], "node_modules/.bin/")) {
		c.Args[0] = base
	}
	isManager := slices.Contains(dockerfile.PackageManagers, c.Args[0])
	if isManager {
		c = n.image.Member(c)
	}
	name, args := c.Args[0], c.Args[1:]
	_, rest := cutOptions(args, "")
	switch script, params := n.scriptOf(c); {
	case buildScript.MatchString(script):
	case script != "":
		return n.expandScript(c, script, params)
	case name == "npx":
		return n.expandText(c, "env "+shellLine(args))
	case isManager && len(rest) > 1 && rest[0] == "exec":
		return n.expandText(c, "env "+shellLine(rest[1:]))
	case (name == "yarn" || name == "pnpm") && len(args) > 0 &&
		(args[0] == "node" || n.uses(args[0]) || n.has("node_modules/.bin/"+args[0])):
		return n.expandText(c, shellLine(args))
	case shellLine(c.Args) == "prisma db seed" && n.prismaSeed(c) != "":
		return n.expandText(c, n.prismaSeed(c))
	case name == "pm2-runtime" && len(rest) > 0:
		if rest = without("start", rest); len(rest) > 0 && scriptName.MatchString(rest[0]) && !strings.Contains(rest[0], ".config.") {
			c.Args = []string{"node", rest[0]}
		}
	case name == "dotenv", name == "env-cmd", name == "dotenvx":
		options, rest := cutOptions(without("run", args), "-e -f --file --env-file -v")
		if !slices.ContainsFunc(options, func(o option) bool { return o.name != "-v" }) && n.has(".env") {
			options = append(options, option{"-f", ".env"})
		}
		for _, o := range options {
			if o.name == "-v" {
				rest = slices.Insert(rest, 0, o.value)
			} else if o.value != "" {
				n.ignoreEnvFile(o.value)
				env := map[string]string{}
				maps.Copy(env, c.Env)
				c.Env, env[envFilesVariable] = env, o.value+"\n"+env[envFilesVariable] // their first file wins
			}
		}
		return n.expandText(c, "env "+shellLine(rest))
	case (name == "run-s" || name == "npm-run-all") && !strings.Contains(" "+shellLine(args), " -"):
		return n.expandText(c, "npm run "+strings.Join(args, " && npm run "))
	}
	return []dockerfile.Command{c}, nil
}

// scriptOf returns the script of the package that a command runs, or "".
func (n *nodeProject) scriptOf(c dockerfile.Command) (name string, args []string) {
	if !slices.Contains(dockerfile.PackageManagers, c.Args[0]) && !strings.HasPrefix(shellLine(c.Args), "node --run ") {
		return "", nil
	}
	args = c.Args[1:]
	for len(args) > 0 && slices.Contains([]string{"run", "run-script", "--run", "-s", "--silent"}, args[0]) {
		args = args[1:]
	}
	if len(args) == 0 || n.manifestOf(n.packageAt(c.Dir)).Scripts[args[0]] == "" {
		return "", nil
	}
	name, args = args[0], without("--silent", without("-s", args[1:]))
	if c.Args[0] == "npm" && len(args) > 0 && args[0] != "--" && strings.HasPrefix(args[0], "-") { // such as --workspace
		return "", nil
	}
	return name, without("--", args)
}

// takeBuild reports whether a command belongs on the user's machine, and adds it to the build.
func (n *nodeProject) takeBuild(c dockerfile.Command) bool {
	line, pkg := shellLine(c.Args), n.packageAt(c.Dir)
	switch script, _ := n.scriptOf(c); {
	case pkg == "" || c.Beside || !dockerfile.Known(line):
		return false
	case script == "build", line == n.manifestOf(pkg).Scripts["build"]:
		n.addBuild(pkg, n.packageManager()+" run build")
		return true
	case script == "" && !dockerfile.BuildTool.MatchString(line), len(secretValues(n.image.Service.Secrets).in(line)) > 0:
		return false
	}
	env := n.variablesOf(c)
	maps.DeleteFunc(env, func(name, value string) bool { return value == n.image.Server.Env[name] || path.IsAbs(value) })
	n.addBuild(pkg, assignments(env, secretValues(n.image.Service.Secrets))+toolLine(c.Args))
	return true
}

// programOf returns how a guest runs a command, or an error that says why it can't.
func (n *nodeProject) programOf(c dockerfile.Command) (p program, err error) {
	name := c.Args[0]
	p = program{dir: c.Dir, args: c.Args[1:], env: n.variablesOf(c), migrates: migrationTool.MatchString(shellLine(c.Args))}
	p.layout = layoutOf(c.Dir, n.pkg)
	options, _ := cutOptions(strings.Fields(p.env["NODE_OPTIONS"]), nodeOptions)
	switch {
	case c.Beside || !dockerfile.Known(c.Args...) || !dockerfile.Known(c.Dir):
		err = errors.New("it runs beside other commands, or depends on them, or they depend on its output")
	case slices.Contains(frontEnds, name):
		err = errors.New("this server doesn't run in a guest; " +
			"docs/reference/frameworks.md and docs/reference/sites.md say how to deploy its build")
	case slices.Contains(spawners, name):
		err = errors.New("a guest can't start other programs; use `node FILE`, or run the command on your machine")
	case name == "nest":
		if !n.buildsWithNode() {
			n.addBuild(n.pkg, "npx --no-install nest build")
		}
		dist := path.Join(n.pkg, "dist")
		p.module, p.args = cmp.Or(n.sourceFile(dist+"/main"), n.sourceFile(dist+"/src/main"), dist+"/main.js"), nil
	case slices.Contains(runners, name):
		var more []option
		more, err = n.takeFile(&p, name)
		options = append(options, more...)
	case strings.Contains(name, "/"), scriptName.MatchString(name):
		err = n.takeEntry(&p, name)
	default:
		p.module, err = n.binary(name)
	}
	if err == nil {
		p.envFiles = n.takeOptions(p.env, options)
	}
	p.envFiles = append(p.envFiles, strings.FieldsFunc(c.Env[envFilesVariable], func(r rune) bool { return r == '\n' })...)
	return p, err
}

// takeFile moves the file from the arguments of a runner to the module, and returns the options.
func (n *nodeProject) takeFile(p *program, runner string) (options []option, err error) {
	options, rest := cutOptions(p.args, nodeOptions)
	switch runner {
	case "tsx":
		options, rest = cutOptions(without("watch", p.args), nodeOptions)
	case "nodemon":
		if options, rest = cutOptions(p.args, nodeOptions+" "+nodemonOptions); len(rest) == 0 {
			rest = []string{"."}
		}
		options = only(options, func(o option) bool { return !slices.Contains(strings.Fields(nodemonOptions), o.name) })
	}
	if len(rest) == 0 || slices.ContainsFunc(options, func(o option) bool { return o.name == "-e" || o.name == "--eval" }) {
		return nil, errors.New("it names no file; move the code into a file, and run that file")
	}
	if p.args = rest[1:]; strings.Contains(rest[0], "node_modules/.bin/") {
		p.module, err = n.binary(path.Base(rest[0]))
	} else {
		err = n.takeEntry(p, rest[0])
	}
	return options, err
}

// takeOptions keeps those options of node in NODE_OPTIONS that a guest follows, and returns the
// files of --env-file.
func (n *nodeProject) takeOptions(env map[string]string, options []option) (envFiles []string) {
	var kept []string
	for _, o := range options {
		switch loads := o.name == "-r" || o.name == "--require" || o.name == "--import"; {
		case strings.HasPrefix(o.name, "--env-file"):
			if o.name == "--env-file" || n.has(o.value) {
				n.ignoreEnvFile(o.value)
				envFiles = append(envFiles, o.value)
			}
		case builtInHook.MatchString(o.value), o.name == "--enable-source-maps":
		case o.name == "--max-http-header-size":
			kept = append(kept, o.name+"="+o.value)
		case !loads || strings.Contains(o.value, " "):
			n.notef("the option %s of node is left out", o.name)
		case o.name == "--import":
			kept = append(kept, "--import", o.value)
		default:
			kept = append(kept, "--require", o.value)
		}
	}
	if delete(env, "NODE_OPTIONS"); kept != nil {
		env["NODE_OPTIONS"] = strings.Join(kept, " ")
	}
	return envFiles
}

// variablesOf leaves out empty variables, so that PIN=$PIN doesn't hide the PIN of .env. With
// Compose, all variables of the container are known.
func (n *nodeProject) variablesOf(c dockerfile.Command) map[string]string {
	env := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		value := c.Env[name]
		_, isOfContainer := n.image.Server.Env[name]
		isSet := value != "" || isOfContainer && n.image.Service.File != ""
		if !dockerfile.Known(value) {
			n.notef("a script computes the variable %s: add it to env or app-secrets", name)
		} else if isSet && name != envFilesVariable && (name != "PORT" || value != cmp.Or(portOf(n.image), defaultPort)) {
			env[name] = value
		}
	}
	return env
}

type option struct{ name, value string }

// cutOptions splits arguments before the first operand. withValue lists the options that take one.
func cutOptions(args []string, withValue string) (options []option, rest []string) {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") && args[0] != "--" {
		name, value, joined := strings.Cut(args[0], "=")
		if args = args[1:]; !joined && len(args) > 0 && slices.Contains(strings.Fields(withValue), name) {
			value, args = args[0], args[1:]
		}
		options = append(options, option{name, value})
	}
	return options, without("--", args)
}

// without removes a word from the start of some arguments.
func without(word string, args []string) []string {
	if len(args) > 0 && args[0] == word {
		return args[1:]
	}
	return args
}

func shellLine(args []string) string {
	words := slices.Clone(args)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
