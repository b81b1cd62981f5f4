package scaffold

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

const ignoreFile = ".wasmatrixignore"

var (
	// uploadsName matches what is data unless it has code, and dataName what may also be source.
	uploadsName = regexp.MustCompile(`(^|[_-])(uploads?|attachments)$`)
	dataName    = regexp.MustCompile(`^(\.?data|storage|files|media|sessions|(db|data|database)\.json)$`)
	logName     = regexp.MustCompile(`^logs?$|\.log$`)
	codeName    = regexp.MustCompile(`\.([cm]?[jt]sx?|svelte|vue|ejs|pug|hbs|njk|html)$`)
	scriptName  = regexp.MustCompile(`\.[cm]?js$`)
	// withoutData matches the directories of tools, tests and builds.
	withoutData = regexp.MustCompile(`^(node_modules|\.(git|wasmatrix|yarn|cache|svelte-kit|next|nuxt|output|nx)|` +
		`tests?|__tests__|fixtures)$`)
	localHost = regexp.MustCompile(`(//|@)(localhost|127\.0\.0\.1)\b`)
	// envFileByMode matches code that names the file for production, or computes its name.
	envFileByMode = regexp.MustCompile("['\"`/]\\.env(\\.production['\"`]|\\.?\\$\\{|\\.['\"] *\\+)")
	wildcard      = regexp.MustCompile(`[*?\[\\]`)
)

// takeDotEnv lists the variables of the project's files as secrets. As with dotenv, the variables
// of the script win.
func (n *nodeProject) takeDotEnv() error {
	if len(n.EnvFiles) == 0 {
		n.EnvFiles = n.usualEnvFiles()
	}
	if examples := only([]string{".env.example", ".env.sample", ".example.env"}, n.has); len(n.EnvFiles) == 0 && len(examples) > 0 {
		n.notef("there is %s, but no .env: list the variables that the app needs in app-secrets", examples[0])
	}
	n.EnvFiles = slices.Compact(n.EnvFiles)
	all, err := n.readEnvFiles(n.EnvFiles)
	if err != nil {
		return err
	}
	if err := n.takeOtherEnvFiles(all); err != nil {
		return err
	}
	var empty []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name] == "" {
			empty = append(empty, name)
			continue
		}
		n.secrets = append(n.secrets, name)
		if n.env[name] == "" && (localHost.MatchString(all[name]) || name == "NODE_ENV" && all[name] != "production") {
			n.notef("the value of %s seems to be for development: check it before the deploy", name)
		}
	}
	if empty != nil {
		n.notef("these variables are empty, and stay unset: %s", strings.Join(empty, ", "))
	}
	if len(n.secrets) > fact.MaxSecrets {
		n.notef("a component can have at most %d secrets: move plain settings from app-secrets to env", fact.MaxSecrets)
	}
	return nil
}

// usualEnvFiles returns the files that the server loads if no command names any. Later ones win.
func (n *nodeProject) usualEnvFiles() []string {
	switch {
	case n.uses("next") || n.uses("@next/env"):
		return only([]string{".env", ".env.production", ".env.local", ".env.production.local"}, n.has)
	case n.uses("dotenv-flow"):
		return only([]string{".env", ".env.local", ".env.production", ".env.production.local"}, n.has)
	case !n.has(".env") || n.has(".env.production") && (n.uses("vite") || n.codeMatches(envFileByMode)):
		return only([]string{".env", ".env.production"}, n.has)
	}
	return []string{".env"} // dotenv reads no other file
}

// codeMatches reports whether a script of the project itself has a match.
func (n *nodeProject) codeMatches(pattern *regexp.Regexp) (found bool) {
	_ = fs.WalkDir(os.DirFS(n.dir), ".", func(name string, entry fs.DirEntry, err error) error { // findData reports errors
		if err != nil || entry.IsDir() && withoutData.MatchString(path.Base(name)) {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() && codeName.MatchString(name) {
			text, _ := fs.ReadFile(os.DirFS(n.dir), name) // the deploy reports that
			found = pattern.Match(text)
		}
		if found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// takeOtherEnvFiles gives the steps their own secrets where their files differ from the server's
// variables, and names the files that no command mentions.
func (n *nodeProject) takeOtherEnvFiles(server map[string]string) error {
	known := slices.Clone(n.EnvFiles)
	for i, step := range n.steps {
		own, err := n.readEnvFiles(step.envFiles)
		if err != nil {
			return err
		}
		known = append(known, step.envFiles...)
		for _, name := range slices.Sorted(maps.Keys(own)) {
			if own[name] != "" && own[name] != server[name] && step.env[name] == "" {
				n.steps[i].ownSecrets = append(n.steps[i].ownSecrets, name)
				n.notef("before the deploy, store the value of %s from %s with `wasmatrix secret set %s`",
					name, strings.Join(step.envFiles, " or "), stepSecret(n.App, i, name))
			}
		}
	}
	for _, name := range upload.EnvFiles(n.dir) {
		if !slices.ContainsFunc(known, func(other string) bool { return path.Clean(other) == name }) {
			n.notef("%s isn't deployed: if the app reads it, list its variables in app-secrets, and add --env-file %[1]s", name)
		}
	}
	return nil
}

// readEnvFiles returns the variables of some files. Later files win.
func (n *nodeProject) readEnvFiles(names []string) (map[string]string, error) {
	all := map[string]string{}
	for _, name := range names {
		if !filepath.IsAbs(name) {
			name = n.local(name)
		}
		text, err := textfile.Read(name)
		if err != nil {
			return nil, invalid("read the app's variables: %s; provide that file, and run init again", err)
		}
		some, _, err := wrangler.ParseDotEnv(name, text) // the deploy names skipped lines
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
	}
	return all, nil
}

func (n *nodeProject) ignoreEnvFile(name string) {
	if filepath.IsLocal(name) && !upload.IsEnvFile(name) {
		n.ignore(literalPattern(name))
	}
}

func (n *nodeProject) ignore(rule string) {
	if !slices.Contains(n.ignored, rule) {
		n.ignored = append(n.ignored, rule)
	}
}

// findData lists what the app has written so far. Such files belong in the volume: as a part of the
// deploy, the app could neither change nor delete them.
func (n *nodeProject) findData() error {
	text, err := textfile.Read(n.local(".gitignore"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	untracked := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		untracked[strings.Trim(line, "/* \r\n")] = true
	}
	mounted := n.mountPoints()
	for _, name := range mounted {
		untracked[name], n.mkdir = true, append(n.mkdir, projectDir+"/"+name)
	}
	err = fs.WalkDir(os.DirFS(n.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		base := path.Base(name)
		switch uploads := uploadsName.MatchString(base) || slices.Contains(mounted, name) && !logName.MatchString(base); {
		case err != nil:
			n.notef("can't look for data: %s", err)
		case entry.IsDir() && withoutData.MatchString(base):
			return fs.SkipDir
		case entry.Type().IsRegular() && isSQLite(n.local(name)):
			n.Data = append(n.Data, name)
		case !uploads && !dataName.MatchString(base), strings.HasPrefix(name, "dist/"), strings.HasPrefix(name, "build/"):
		case untracked[name], (untracked[base] || uploads && entry.IsDir()) && !n.holds(name, codeName.MatchString):
			if n.holds(name, func(file string) bool { return !strings.HasPrefix(path.Base(file), ".") }) {
				n.Data = append(n.Data, name)
			}
			if entry.IsDir() {
				n.ignore(literalPattern(name) + "/*")
				n.keepDirectories(name)
				return fs.SkipDir
			}
			n.ignore(literalPattern(name))
		case name == base && n.holds(name, func(file string) bool { return !isSQLite(n.local(file)) }):
			n.noteReadOnly(name)
		}
		return nil
	})
	for line := range strings.Lines(string(text)) {
		n.ignoreFutureData(strings.TrimSpace(line))
	}
	for _, arg := range n.args { // such as the directory of a wiki
		name := path.Clean(arg[strings.LastIndex(arg, "=")+1:])
		if name != "." && !slices.Contains(n.Data, name) && n.holds(name, func(file string) bool { return file != name }) {
			n.noteReadOnly("a file in " + name)
		}
	}
	n.mkdir = slices.Compact(slices.Sorted(slices.Values(n.mkdir)))
	return err
}

func (n *nodeProject) noteReadOnly(what string) {
	n.notef("deployed files are read-only: if the app changes %s, list it in %s, and copy it with `wasmatrix volume put`",
		what, ignoreFile)
}

// ignoreFutureData takes over a line of .gitignore that names data or logs. A fresh clone has none,
// but after a local run they would be deployed, and hide those of the volume.
func (n *nodeProject) ignoreFutureData(line string) {
	line, keeps := strings.CutPrefix(line, "!")
	line = strings.TrimSuffix(strings.TrimPrefix(line, "**/"), "/")
	name := strings.TrimPrefix(strings.TrimSuffix(strings.TrimSuffix(line, "/*"), "/**"), "/")
	isData := func(s string) bool {
		return uploadsName.MatchString(s) || dataName.MatchString(s) || logName.MatchString(s)
	}
	top, _, _ := strings.Cut(name, "/")
	switch base := path.Base(name); {
	case strings.HasPrefix(line, "#"), top == "dist", top == "build", withoutData.MatchString(top):
	case keeps:
		info, err := os.Stat(n.local(name))
		isBelow := func(rule string) bool { return path.Dir(rule) != "." && strings.HasPrefix(name, path.Dir(rule)+"/") }
		if err == nil && !info.IsDir() && base[0] != '.' && slices.ContainsFunc(n.ignored, isBelow) {
			n.ignore("!" + name)
		}
	case isData(base):
		places := []string{"."}
		if !strings.Contains(line, "/") && !strings.HasSuffix(name, ".log") { // ** would also match in packages and builds
			places = only([]string{".", "public", "static", "src", "server"}, n.has)
		}
		for _, place := range places {
			if file := path.Join(place, name); path.Ext(file) == ".json" || path.Ext(file) == ".log" {
				n.ignore(file)
			} else if !n.holds(file, codeName.MatchString) && !slices.Contains(n.ignored, file+"/*") {
				n.ignore(file + "/*")
				n.keepDirectories(file)
			}
		}
	case isData(top) && !codeName.MatchString(base): // such as data/*.json
		n.ignore(strings.TrimPrefix(line, "/"))
	}
}

// keepDirectories creates the directories below an ignored one in the guest. The app can't remove
// them, so it skips names with digits, such as ids and dates, unless Git keeps them.
func (n *nodeProject) keepDirectories(dir string) {
	const most = 32
	entries, _ := os.ReadDir(n.local(dir)) // a fresh clone may lack it
	for _, entry := range entries {
		switch name := dir + "/" + entry.Name(); {
		case !entry.IsDir():
		case strings.ContainsAny(entry.Name(), "0123456789.") && !n.has(name+"/.gitkeep") && !n.has(name+"/.gitignore"):
		case len(n.mkdir) >= most:
			n.notef("`mkdir` lists only some of the data directories: add any others that the app expects")
		default:
			n.mkdir = append(n.mkdir, projectDir+"/"+name)
			n.keepDirectories(name)
		}
	}
}

// holds reports whether a path is or contains a readable file that matches.
func (n *nodeProject) holds(top string, matches func(name string) bool) (found bool) {
	_ = fs.WalkDir(os.DirFS(n.dir), top, func(name string, entry fs.DirEntry, err error) error { // it returns no error
		if found = err == nil && entry.Type().IsRegular() && matches(name); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func literalPattern(name string) string { return wildcard.ReplaceAllString(path.Clean(name), `\$0`) }

func isSQLite(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	magic, err := io.ReadAll(io.LimitReader(f, int64(len(database.SQLiteMagic))))
	return err == nil && string(magic) == database.SQLiteMagic
}

// Commands returns what the user types in the project to deploy it, and to copy its data in.
func (a *Adopted) Commands() (deploy string, copyData []string) {
	args := []string{"wasmatrix", "deploy"}
	if len(a.Builds) > 0 {
		args = append(args, "--build")
	}
	for _, name := range a.EnvFiles {
		args = append(args, "--env-file", name)
	}
	for _, name := range a.Data {
		copyData = append(copyData, "wasmatrix volume put "+shellLine([]string{a.App + ".web", "./" + name, a.guestDir + "/" + name}))
	}
	return shellLine(args), append(copyData, a.afterCopy...)
}
