package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
)

// notForProduction matches the env files of tests and development, and old copies.
var notForProduction = regexp.MustCompile(`(^|[/._-])(tests?|fixtures|examples|dev|development|bak|backup|old)($|[/._-])|~$`)

// declareAppSecrets turns the variables of app-secrets into secrets that the deploy may store. The
// environment alone gives no values, or a shell's HOST or USER would replace a stored one.
func (a *Source) declareAppSecrets(c *cli.Context, unusedSet map[string]string) (err error) {
	places := map[string]appfile.Place{}
	for n, component := range a.Components {
		own, secret := component.Get("app-secrets"), component.Get("secret")
		if len(own.Words) == 0 {
			continue
		}
		others := assignedBy(component)
		for _, variable := range own.Words {
			switch {
			case strings.Contains(variable, "="):
				return appfile.Problems{{Place: own.Place, Message: "app-secrets takes only names; pass the values with --env-file"}}
			case slices.Contains(others, variable):
				return appfile.Problems{{Place: own.Place, Message: variable + " is also in env or secret; remove one of them"}}
			}
			places[variable] = own.Place
			secret.Words = append(slices.Clip(secret.Words), variable+"="+a.App+"."+variable)
		}
		rest := slices.DeleteFunc(slices.Clone(component.Values), func(v appfile.Value) bool { return v.Setting == "secret" })
		a.Components[n].Values = slices.Concat(rest, []appfile.Value{secret})
	}
	given := map[string]string{}
	if len(places) > 0 && c.Command.Name == "dev" && !c.IsSet("env-file") {
		a.Inputs = append(a.Inputs, a.Local(".env"))
		if given, err = a.readEnvFiles(existing(a.dir, ".env")); err != nil {
			return err
		}
	}
	for variable := range places {
		delete(unusedSet, variable)
		_, inFile := a.fromFiles[variable]
		if _, isSet := a.Variables[variable]; isSet || inFile {
			given[variable], _ = a.Variable(variable)
		}
	}
	return a.addSecrets(places, given, "pass it with `--env-file FILE`",
		"take %s out of app-secrets, deploy, and run `wasmatrix secret rm %s`")
}

// assignedBy returns the variables in a component's env and secret.
func assignedBy(c appfile.Component) (names []string) {
	for _, word := range slices.Concat(c.Get("env").Words, flags.SplitCommas(c.Get("secret").Words)) {
		name, _, _ := strings.Cut(word, "=")
		names = append(names, name)
	}
	return names
}

// OwnsSecret reports whether the deploy itself stores and checks a secret.
func (a *Source) OwnsSecret(name string) bool {
	return slices.ContainsFunc(a.secrets, func(s appSecret) bool { return s.name == name })
}

// variableCautions names the values that a deploy would drop or overwrite.
func (a *Source) variableCautions(c *cli.Context) []caution {
	all := slices.Concat(a.overwrittenSecrets(), a.returningSecrets(), a.unusedDotEnv(c.StringSlice("env-file")))
	// A preview also sets the variables in env, so [Source.CheckUnused] can't decide for it.
	if a.preview != nil && len(a.Unused) > 0 && (!c.Bool("build") || len(a.Builders()) == 0) {
		all = append(all, caution{"--set " + strings.Join(a.Unused, ", ") + ": the app file has no such variable", required})
	}
	return all
}

// unusedDotEnv names the .env files that a program would read outside of a cluster. Without their
// variables, it may run without its password.
func (a *Source) unusedDotEnv(envFiles []string) (all []caution) {
	if a.IsTranslated() {
		return a.unusedSpinVariables()
	}
	used, readsEnv := slices.Clone(a.inserted), len(a.secrets) > 0
	var paths, others, minor, mounted []string
	for _, c := range a.Components {
		used = slices.Concat(used, assignedBy(c), c.Get("omit-env").Words)
		if runsProgram(c) {
			paths = append(paths, existing(a.Local(cmp.Or(c.Text("project"), ".")), ".env", ".env.production")...)
		}
		if dir := a.Local(c.Text("project")); c.Text("project") != "" {
			for _, name := range projectfiles.EnvFiles(dir) {
				if notForProduction.MatchString(name) {
					minor = append(minor, filepath.Join(dir, name))
				} else {
					others = append(others, filepath.Join(dir, name))
				}
			}
		}
		readsEnv = readsEnv || c.Text("project") != ""
		for _, given := range c.Get("files").Words {
			dir := a.Local(spec.ParseDirectory(given).Dir)
			mounted = slices.Concat(mounted, []string{dir}, existing(dir, projectfiles.EnvFiles(dir)...))
		}
	}
	check := func(file string, variables map[string]string, severity level) {
		lost := slices.DeleteFunc(slices.Sorted(maps.Keys(variables)), func(name string) bool {
			return variables[name] == "" || slices.Contains(used, name) || strings.HasPrefix(name, "WASMATRIX_")
		})
		if used = append(used, lost...); len(lost) > 0 {
			all = append(all, caution{fmt.Sprintf("the app runs without these variables of %s: %s; list them in `app-secrets` "+
				"and deploy with --env-file, set them in `env`, or list them in `omit-env`", file, strings.Join(lost, ", ")), severity})
		}
	}
	seen := map[string]bool{}
	for _, path := range slices.Concat(paths, others, minor) {
		if seen[path] || isAmong(path, mounted) {
			continue
		}
		seen[path] = true
		severity := required
		if slices.Contains(minor, path) && !isAmong(path, envFiles) {
			severity = noted
		}
		variables, err := upload.PeekAtEnvFile(path)
		if err != nil {
			all = append(all, caution{fmt.Sprintf("the app may lack variables of %s: %s", path, err), severity})
		}
		check(path, variables, severity)
	}
	if readsEnv || slices.ContainsFunc(a.Components, runsProgram) && len(a.Builders()) == 0 { // a build gets all variables
		check("--env-file", a.fromFiles, required)
	}
	return all
}

func runsProgram(c appfile.Component) bool { return c.Text("module") != "" && c.Text("count") != "0" }

// isAmong reports whether one of some paths names the same file as another.
func isAmong(path string, others []string) bool {
	info, err := os.Stat(path)
	return err == nil && slices.ContainsFunc(others, func(other string) bool {
		otherInfo, err := os.Stat(other)
		return err == nil && os.SameFile(info, otherInfo)
	})
}
