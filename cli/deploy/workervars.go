package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// reference matches what wrangler replaces with other variables in .env files.
var reference = regexp.MustCompile(`\$[{A-Za-z_]`)

// parseDotEnv reads a file with the variables of a Worker.
func (a *Source) parseDotEnv(name string, text []byte) (map[string]string, error) {
	return a.parseEnvOf("wrangler", "wrangler dev", name, text)
}

// parseEnvOf reads a file for a tool with dotenv's syntax. It notes the values that other commands
// would read in another way, because a password that is cut at a # fails much later.
func (a *Source) parseEnvOf(tool, expander, name string, text []byte) (map[string]string, error) {
	all, skipped, err := wrangler.ParseDotEnv(name, text)
	if len(skipped) > 0 && len(all) == 0 {
		return nil, appfile.Problems{{Place: skipped[0], Message: `write KEY=VALUE, KEY="VALUE" or a # comment`}}
	} else if len(skipped) > 0 {
		a.notef("%s: lines without KEY=VALUE are skipped", skipped[0])
	}
	ours, _ := appfile.ParseEnv(name, text) // without a result, there is nothing to compare
	for _, variable := range slices.Sorted(maps.Keys(all)) {
		delete(a.ambiguous, variable) // a later file wins
		if value, ok := ours[variable]; ok && value != all[variable] {
			a.ambiguous[variable] = value
			a.notef(`%s: to %s, # begins a comment, and only \n and \r are escapes; single quotes keep the value of %s as it is`,
				name, tool, variable)
		}
		if strings.HasPrefix(filepath.Base(name), ".env") && reference.MatchString(all[variable]) {
			a.notef("%s: the $ in %s is plain text here, but `%s` would insert a variable", name, variable, expander)
		}
	}
	return all, err
}

// keepSyntax gives secrets the values that version 0.3 has read in --env-file. It reports whether
// later deploys may need that, too.
func (a *Source) keepSyntax(user output.IO) bool {
	for n, s := range a.secrets {
		if value, ok := a.ambiguous[s.variable]; ok && s.value == a.fromFiles[s.variable] {
			a.secrets[n].value = value
			user.Remark("%s keeps the meaning that version 0.3 has given it, and not that of wrangler", s.variable)
		}
	}
	return len(a.fromFiles) == 0 || len(a.ambiguous) > 0
}

// environmentOf returns the environment that the command line or wrangler's variable chooses, and
// in the second case where that variable is set.
func (a *Source) environmentOf(c *cli.Context, project string) (name, by string, err error) {
	if c.String("environment") != "" || flags.IsTyped(c.App, "environment") {
		return c.String("environment"), "", nil
	}
	if name, set := a.Variable(wrangler.EnvironmentVariable); set || c.IsSet("env-file") {
		return strings.TrimSpace(name), "$" + wrangler.EnvironmentVariable, nil
	}
	for _, path := range existing(project, ".env", ".env.local") {
		text, err := textfile.Read(path)
		all, _, invalid := wrangler.ParseDotEnv(path, bytes.ToValidUTF8(text, nil))
		if err := errors.Join(err, invalid); err != nil {
			return "", "", fmt.Errorf("look for %s: %w; or choose with --environment", wrangler.EnvironmentVariable, err)
		}
		if value, set := all[wrangler.EnvironmentVariable]; set {
			name, by = value, wrangler.EnvironmentVariable+" in "+path
		}
	}
	return name, by, nil
}

// readDevVars reads the local variables of a project, from the files that wrangler dev reads.
func (a *Source) readDevVars(project, environment string) (map[string]string, error) {
	choices := [][]string{{".dev.vars"}, {".env", ".env.local"}}
	if environment != "" {
		choices[1] = append(choices[1], ".env."+environment, ".env."+environment+".local")
		choices = slices.Insert(choices, 0, []string{".dev.vars." + environment})
	}
	if strings.EqualFold(os.Getenv(wrangler.DotEnvVariable), "false") {
		choices = choices[:len(choices)-1]
	}
	for _, names := range choices {
		for _, name := range names {
			a.Inputs = append(a.Inputs, filepath.Join(project, name))
		}
		if found := existing(project, names...); len(found) > 0 {
			return parseEnvFiles(found, a.parseDotEnv)
		}
	}
	return map[string]string{}, nil
}

// existing returns the paths of those files in a directory that exist.
func existing(dir string, names ...string) (paths []string) {
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && !info.IsDir() {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// declareSecrets lists the secrets that a Worker needs, and those that the deploy stores.
func (a *Source) declareSecrets(given map[string]string) error {
	if len(a.Scripts) == 0 {
		return nil
	}
	places := maps.Clone(a.worker.Secrets)
	for variable := range given {
		if _, required := places[variable]; !required {
			places[variable] = appfile.Place{File: "--env-file"}
		}
	}
	return a.addSecrets(places, given, "add it to an --env-file")
}

// addSecrets gives the app a secret APP.VARIABLE for each variable that has a place.
func (a *Source) addSecrets(places map[string]appfile.Place, given map[string]string, advice string) error {
	var report appfile.Report
	for _, variable := range slices.Sorted(maps.Keys(places)) {
		s := appSecret{name: a.App + "." + variable, value: given[variable], variable: variable, place: places[variable]}
		if s.advice = advice; !fact.ValidName(s.name) {
			report.Reject(s.place, "%.80s can't be the name of a secret; want up to 64 letters, digits, dots, dashes or underscores, "+
				"with a letter or digit at the end", s.name)
		} else if err := fact.ValidateSecret(s.name, s.value); s.value != "" && err != nil {
			report.Reject(s.place, "%s", err)
		}
		a.secrets = append(a.secrets, s)
	}
	return report.Err()
}
