package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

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
		all, _, invalid := appfile.ScanEnv(path, bytes.ToValidUTF8(text, nil))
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
			return a.readEnvFiles(found)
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
	err := a.addSecrets(places, given, "add it to an --env-file", "deploy with --without %s, and run `wasmatrix secret rm %s`")
	for n, s := range a.secrets {
		_, required := a.worker.Secrets[s.variable]
		a.secrets[n].optional = s.emptied && !required
	}
	return err
}

// checkShadowed returns an error if a secret of a Worker would hide a variable of --set. secrets
// has their names by variable.
func (a *Source) checkShadowed(secrets map[string]string) error {
	for _, variable := range slices.Sorted(maps.Keys(a.worker.options.Variables)) {
		if name := secrets[variable]; name != "" && !a.isDev() {
			return rpc.Errorf(rpc.InvalidRequest, "--set %s has no effect, because the secret %s replaces that variable; "+
				"pass the value with --env-file, or run `wasmatrix secret set %[2]s`", variable, name)
		}
	}
	return nil
}

// addSecrets gives the app a secret APP.VARIABLE for each variable that has a place. howToEnd is a
// format with the variable and the name of its secret.
func (a *Source) addSecrets(places map[string]appfile.Place, given map[string]string, advice, howToEnd string) error {
	var report appfile.Report
	for _, variable := range slices.Sorted(maps.Keys(places)) {
		value, isGiven := given[variable]
		s := appSecret{
			name: a.App + "." + variable, value: value, emptied: isGiven && value == "", variable: variable, place: places[variable],
			advice: advice,
		}
		s.howToEnd = fmt.Sprintf(howToEnd, variable, s.name)
		if !fact.ValidName(s.name) && !s.emptied {
			report.Reject(s.place, "%.80s can't be the name of a secret; want up to 64 letters, digits, dots, dashes or underscores, "+
				"with a letter or digit at the end", s.name)
		} else if err := fact.ValidateSecret(s.name, s.value); s.value != "" && err != nil {
			report.Reject(s.place, "%s", err)
		}
		a.secrets = append(a.secrets, s)
	}
	if err := report.Err(); err != nil {
		return err
	}
	return a.checkValues()
}
