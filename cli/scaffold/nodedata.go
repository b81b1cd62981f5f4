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
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

const ignoreFile = ".wasmatrixignore"

var (
	// uploadsName matches what is data unless it has code, and dataName what may also be source.
	uploadsName = regexp.MustCompile(`(^|[_-])(uploads?|attachments)$`)
	dataName    = regexp.MustCompile(`^(\.?data|storage|files|media|sessions|(db|data|database)\.json)$`)
	codeName    = regexp.MustCompile(`\.([cm]?[jt]sx?|svelte|vue|ejs|pug|hbs|njk|html)$`)
	// withoutData matches the directories of tools, tests and builds.
	withoutData = regexp.MustCompile(`^(node_modules|\.(git|wasmatrix|yarn|cache|svelte-kit|next|nx)|tests?|__tests__|fixtures)$`)
	localHost   = regexp.MustCompile(`(//|@)(localhost|127\.0\.0\.1)\b`)
	wildcard    = regexp.MustCompile(`[*?\[\\]`)
)

// takeDotEnv lists the variables of the project's files as secrets. As with dotenv, the variables
// of the script win.
func (n *nodeProject) takeDotEnv() error {
	if len(n.EnvFiles) == 0 {
		n.EnvFiles = only([]string{".env", ".env.production"}, n.has)
	}
	if examples := only([]string{".env.example", ".env.sample", ".example.env"}, n.has); len(n.EnvFiles) == 0 && len(examples) > 0 {
		n.notef("there is %s, but no .env: list the variables that the app needs in app-secrets", examples[0])
	}
	all := map[string]string{}
	n.EnvFiles = slices.Compact(n.EnvFiles)
	for _, name := range n.EnvFiles {
		if filepath.IsLocal(name) {
			if base := path.Base(name); !strings.HasPrefix(base, ".env.") && path.Ext(base) != ".env" {
				n.ignored = append(n.ignored, literalPattern(name))
			}
			name = n.local(name)
		} else if !filepath.IsAbs(name) {
			name = n.local(name)
		}
		text, err := textfile.Read(name)
		if err != nil {
			return invalid("read the app's variables: %s; provide that file, and run init again", err)
		}
		some, _, err := wrangler.ParseDotEnv(name, text) // the deploy names skipped lines
		if err != nil {
			return err
		}
		maps.Copy(all, some)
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
		n.notef("a component can have %d secrets: move plain settings from app-secrets to env", fact.MaxSecrets)
	}
	return nil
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
	return fs.WalkDir(os.DirFS(n.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		base := path.Base(name)
		switch uploads := uploadsName.MatchString(base); {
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
				n.ignored = append(n.ignored, literalPattern(name)+"/*")
				return fs.SkipDir
			}
			n.ignored = append(n.ignored, literalPattern(name))
		case name == base && n.holds(name, func(file string) bool { return !isSQLite(n.local(file)) }):
			n.notef("deployed files are read-only: if the app changes %s, list it in %s, and copy it with `wasmatrix volume put`",
				name, ignoreFile)
		}
		return nil
	})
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
	return shellLine(args), copyData
}
