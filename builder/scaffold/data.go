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

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

const (
	ignoreFile = ".wasmatrixignore"
	// ProductionEnvFile is for the values that production needs in place of those in .env. Most
	// templates for .gitignore have this name.
	ProductionEnvFile = ".env.production.local"
)

var (
	// uploadsName matches what is data unless it has code, and dataName what may also be source.
	uploadsName = regexp.MustCompile(`(^|[_-])(uploads?|attachments)$`)
	dataName    = regexp.MustCompile(`^(\.?data|pb_data|storage|files|media|sessions|(db|data|database)\.json)$`)
	logName     = regexp.MustCompile(`^logs?$|\.log$`)
	codeName    = regexp.MustCompile(`\.([cm]?[jt]sx?|go|svelte|vue|ejs|pug|hbs|njk|html)$`)
	scriptName  = regexp.MustCompile(`\.[cm]?js$`)
	// withoutData matches the directories of tools, tests and builds.
	withoutData = regexp.MustCompile(`^(node_modules|\.(git|wasmatrix|yarn|cache|svelte-kit|next|nuxt|output|nx)|` +
		`tests?|__tests__|fixtures|testdata)$`)
	// forProduction matches the env files that have no values of a developer's machine.
	forProduction = regexp.MustCompile(`(^|[/._-])prod(uction)?($|[/._-])`)
	localHost     = regexp.MustCompile(`(//|@)(localhost|127\.0\.0\.1)\b`)
	wildcard      = regexp.MustCompile(`[*?\[\\]`)
)

// takeDotEnv lists the variables of EnvFiles as secrets. As with dotenv, other variables win.
func (p *project) takeDotEnv() error {
	examples := only([]string{".env.example", ".env.sample", ".example.env"}, p.has)
	if len(p.EnvFiles) == 0 && len(examples) > 0 && !p.has(".env") {
		p.notef("there is %s, but no .env: list the variables that the app needs in app-secrets", examples[0])
	}
	p.EnvFiles = slices.Compact(p.EnvFiles)
	all, err := p.readEnvFiles(p.EnvFiles)
	if err != nil {
		return err
	}
	if err := p.takeOtherEnvFiles(all); err != nil {
		return err
	}
	production, err := p.readEnvFiles(only(p.EnvFiles, forProduction.MatchString))
	if err != nil {
		return err
	}
	var empty []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if p.isSetByContainer(name) {
			continue
		}
		if all[name] == "" {
			empty = append(empty, name)
			continue
		}
		p.secrets = append(p.secrets, name)
		if p.yields(name) {
			value := p.server.env[name]
			for _, one := range p.programs() {
				maps.DeleteFunc(one.env, func(other, own string) bool { return other == name && own == value })
			}
		}
		switch value := production[name]; {
		case p.server.env[name] != "":
		case value == "":
			p.Unset = append(p.Unset, name)
		case localHost.MatchString(value) || name == "NODE_ENV" && value != "production":
			p.notef("the value of %s seems to be for development: check it before the deploy", name)
		}
	}
	if empty != nil {
		p.notef("these variables are empty, and stay unset: %s", strings.Join(empty, ", "))
	}
	return nil
}

// takeOtherEnvFiles gives the steps their own secrets where their files differ from the server's
// variables, and names the files that no command mentions.
func (p *project) takeOtherEnvFiles(server map[string]string) error {
	known := slices.Concat(p.EnvFiles, p.service.EnvFiles)
	for i, step := range p.steps {
		own, err := p.readEnvFiles(step.envFiles)
		if err != nil {
			return err
		}
		known = append(known, step.envFiles...)
		for _, name := range slices.Sorted(maps.Keys(own)) {
			if own[name] != "" && own[name] != server[name] && step.env[name] == "" {
				p.steps[i].ownSecrets = append(p.steps[i].ownSecrets, name)
				p.notef("before the deploy, store the value of %s from %s with `wasmatrix secret set %s`",
					name, strings.Join(step.envFiles, " or "), stepSecret(p.App, i, name))
			}
		}
	}
	for _, name := range projectfiles.EnvFiles(p.dir) {
		isKnown := slices.ContainsFunc(known, func(other string) bool { return path.Clean(other) == name })
		if !isKnown && !auxiliary.MatchString(path.Dir(name)) {
			p.notef("%s isn't deployed: if the app reads it, list its variables in app-secrets, and pass their values", name)
		}
	}
	return nil
}

// readEnvFiles returns the variables of some files. Later files win.
func (p *project) readEnvFiles(names []string) (map[string]string, error) {
	all := map[string]string{}
	for _, name := range names {
		if !filepath.IsAbs(name) {
			name = p.local(name)
		}
		text, err := textfile.Read(name)
		if err != nil {
			return nil, invalid("read the app's variables: %s; provide that file, and run init again", err)
		}
		some, _, err := appfile.ScanEnv(name, text) // the deploy names skipped lines
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
	}
	return all, nil
}

func (p *project) ignore(rule string) {
	if !slices.Contains(p.ignored, rule) {
		p.ignored = append(p.ignored, rule)
	}
}

// findData lists what the app has written so far. Such files belong in the volume, and not in
// each deploy. It returns the names that may be data or
// source.
func (p *project) findData() (unsure []string, _ error) {
	text, err := textfile.Read(p.local(".gitignore"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	untracked, anywhere := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(text)) {
		name := strings.Trim(line, "/* \r\n")
		untracked[name], anywhere[name] = true, anywhere[name] || line[0] != '/'
	}
	for _, name := range p.mounted {
		untracked[name], p.mkdir = true, append(p.mkdir, p.guestPath(name))
	}
	err = fs.WalkDir(os.DirFS(p.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		base := path.Base(name)
		switch uploads := uploadsName.MatchString(base) || slices.Contains(p.mounted, name) && !logName.MatchString(base); {
		case err != nil:
			p.notef("can't look for data: %s", err)
		case entry.IsDir() && (withoutData.MatchString(base) || p.isWASI && base == "target"):
			return fs.SkipDir
		case entry.Type().IsRegular() && isSQLite(p.local(name)):
			p.Data = append(p.Data, name)
		case !uploads && !dataName.MatchString(base), strings.HasPrefix(name, "dist/"), strings.HasPrefix(name, "build/"):
		case untracked[name], (anywhere[base] || uploads && entry.IsDir()) && !p.holds(name, codeName.MatchString):
			if p.holds(name, func(file string) bool { return !strings.HasPrefix(path.Base(file), ".") }) {
				p.Data = append(p.Data, name)
			}
			if entry.IsDir() {
				p.ignore(literalPattern(name) + "/*")
				p.keepDirectories(name)
				return fs.SkipDir
			}
			p.ignore(literalPattern(name))
		case name == base && p.holds(name, func(file string) bool { return !isSQLite(p.local(file)) }):
			unsure = append(unsure, name)
		}
		return nil
	})
	for line := range strings.Lines(string(text)) {
		p.ignoreFutureData(strings.TrimSpace(line))
	}
	p.shipTrackedDatabases()
	return unsure, err
}

// ignoreFutureData takes over a line of .gitignore that names data or logs. A fresh clone has none,
// but after a local run they would be deployed, and hide those of the volume.
func (p *project) ignoreFutureData(line string) {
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
		info, err := os.Stat(p.local(name))
		isBelow := func(rule string) bool { return path.Dir(rule) != "." && strings.HasPrefix(name, path.Dir(rule)+"/") }
		if err == nil && !info.IsDir() && base[0] != '.' && slices.ContainsFunc(p.ignored, isBelow) {
			p.ignore("!" + name)
		}
	case isData(base):
		places := []string{"."}
		if !strings.Contains(line, "/") && !strings.HasSuffix(name, ".log") { // ** would also match in packages and builds
			places = only([]string{".", "public", "static", "src", "server"}, p.has)
		}
		for _, place := range places {
			if file := path.Join(place, name); path.Ext(file) == ".json" || path.Ext(file) == ".log" {
				p.ignore(file)
			} else if !p.holds(file, codeName.MatchString) && !slices.Contains(p.ignored, file+"/*") {
				p.ignore(file + "/*")
				p.keepDirectories(file)
			}
		}
	case isData(top) && !codeName.MatchString(base): // such as data/*.json
		p.ignore(strings.TrimPrefix(line, "/"))
	}
}

// keepDirectories creates the directories below an ignored one in the guest. The app can't remove
// them, so it skips names with digits, such as ids and dates, unless Git keeps them.
func (p *project) keepDirectories(dir string) {
	const most = 32
	entries, _ := os.ReadDir(p.local(dir)) // a fresh clone may lack it
	for _, entry := range entries {
		switch name := dir + "/" + entry.Name(); {
		case !entry.IsDir():
		case strings.ContainsAny(entry.Name(), "0123456789.") && !p.has(name+"/.gitkeep") && !p.has(name+"/.gitignore"):
		case len(p.mkdir) >= most:
			p.notef("`mkdir` lists only some of the data directories: add any others that the app expects")
		default:
			p.mkdir = append(p.mkdir, p.guestPath(name))
			p.keepDirectories(name)
		}
	}
}

// holds reports whether a path is or contains a readable file that matches.
func (p *project) holds(top string, matches func(name string) bool) (found bool) {
	_ = fs.WalkDir(os.DirFS(p.dir), top, func(name string, entry fs.DirEntry, err error) error { // it returns no error
		if found = err == nil && entry.Type().IsRegular() && matches(name); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// privatePaths returns the env files and the data, which `files` must not contain.
func (p *project) privatePaths() []string {
	private := slices.Concat(projectfiles.EnvFiles(p.dir), p.EnvFiles, p.service.Private, p.Data)
	for _, rule := range p.ignored {
		private = append(private, only([]string{strings.TrimSuffix(rule, "/*")}, p.has)...)
	}
	return private
}

// mountsWithout returns entries of `files` that leave out some paths. A directory that contains
// such a path is replaced with its other entries.
func (p *project) mountsWithout(mounts, private []string) (kept []string) {
	for _, mount := range mounts {
		source, target, _ := strings.Cut(mount, ":")
		switch {
		case slices.Contains(private, source):
		case slices.ContainsFunc(private, func(name string) bool { return isBelow(source, name) }):
			entries, _ := fs.ReadDir(os.DirFS(p.dir), source) // findData has named what can't be read
			var inner []string
			for _, entry := range entries {
				if name := path.Join(source, entry.Name()); !hasOnlyGo(os.DirFS(p.dir), name) {
					inner = append(inner, name+":"+path.Join(target, entry.Name()))
				}
			}
			kept = append(kept, p.mountsWithout(inner, private)...)
		default:
			kept = append(kept, mount)
		}
	}
	return kept
}

// isUntracked reports whether a .gitignore of the project lists a path, or its content.
func (p *project) isUntracked(name string) bool {
	for dir := name; ; dir = path.Dir(dir) {
		text, _ := os.ReadFile(p.local(path.Join(dir, ".gitignore"))) // a directory needs none
		for rule := range strings.FieldsSeq(string(text)) {
			rule = strings.TrimPrefix(strings.TrimRight(rule, "/*"), "**/")
			if rule == path.Base(name) || path.Join(dir, rule) == name && !strings.Contains(rule, "..") {
				return true
			}
		}
		if dir == "." {
			return false
		}
	}
}

func literalPattern(name string) string { return wildcard.ReplaceAllString(path.Clean(name), `\$0`) }

func isSQLite(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	magic, err := io.ReadAll(io.LimitReader(f, int64(len(sqltext.FileMagic))))
	return err == nil && string(magic) == sqltext.FileMagic
}

// guestPath returns where the guest expects some data of the project.
func (a *Adopted) guestPath(name string) string {
	for dir := name; dir != "."; dir = path.Dir(dir) {
		if target, ok := a.dataTargets[dir]; ok {
			return target + strings.TrimPrefix(name, dir)
		}
	}
	return a.guestDir + "/" + name
}

// Commands returns what the user types in the project to deploy it, and to copy its data in.
func (a *Adopted) Commands() (deploy string, copyData []string) {
	args := []string{"wasmatrix", "deploy"}
	if len(a.Builds) > 0 {
		args = append(args, "--build")
	}
	if a.HasComposeValues {
		args = append(args, "--env-file", ComposeEnvFile)
	}
	for _, name := range only(a.EnvFiles, forProduction.MatchString) {
		args = append(args, "--env-file", name)
	}
	if len(a.Unset) > 0 && !slices.Contains(args, ProductionEnvFile) {
		args = append(args, "--env-file", ProductionEnvFile)
	}
	for _, name := range a.Data {
		copyData = append(copyData, "wasmatrix volume put "+shellLine([]string{a.App + ".web", "./" + name, a.guestPath(name)}))
	}
	return shellLine(args), append(copyData, a.afterCopy...)
}
