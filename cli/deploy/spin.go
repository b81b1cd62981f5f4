package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/spin"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// IsSpinManifest reports whether a file is read as Spin's manifest.
func IsSpinManifest(path string) bool { return strings.EqualFold(filepath.Ext(path), ".toml") }

// IsSpin reports whether an app is a Spin app.
func (a *Source) IsSpin() bool { return a.spin != nil }

// readSpin reads Spin's manifest. It removes the variables that the app has from set.
func (a *Source) readSpin(path string, text []byte, set map[string]string) error {
	opts := a.spinOptions(set)
	app, err := spin.Parse(path, text, opts)
	if err != nil {
		return err
	}
	return a.takeSpin(app, set)
}

// takeSpin makes an app file of a Spin app. It removes the variables that the app has from set.
func (a *Source) takeSpin(app *spin.App, set map[string]string) error {
	if name := appfile.FitName(app.Name.Value); a.preview != nil && app.Name.Value != "" {
		app.Name.Value = a.preview.rename(name, name)
	}
	a.spinApp, a.spinSet = app, maps.Clone(set)
	return a.translateSpin(set, nil)
}

// translateSpin translates the app, for a cluster that has the secrets with some names.
func (a *Source) translateSpin(set map[string]string, stored []string) (err error) {
	if a.spin, err = spin.Translate(a.spinApp, a.spinOptions(set), stored...); err != nil {
		return err
	}
	a.File, a.secrets = a.spin.File, nil
	for _, s := range a.spin.Secrets {
		name := spin.EnvName(s.Variable.Value)
		a.secrets = append(a.secrets, appSecret{
			name: s.Name, value: s.Value, variable: s.Variable.Value, inFile: name, place: s.Variable.Place, advice: "set " + name,
		})
	}
	return a.checkValues()
}

// adaptSpin translates a Spin app again with the cluster's secrets, so that a secret variable that
// has got a value doesn't return to its default.
func (a *Source) adaptSpin(ctx context.Context, c *client.Client) error {
	if a.spin == nil || !slices.ContainsFunc(a.spinApp.Variables, func(v spin.Variable) bool { return v.Secret }) {
		return nil
	}
	all, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	var stored []string
	for _, s := range all {
		stored = append(stored, s.GetName())
	}
	if err := a.translateSpin(maps.Clone(a.spinSet), stored); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return a.markIdleSecrets(ctx, c, all)
}

// markIdleSecrets finds the stored secrets that the current release has left out, as it does for
// an empty value.
func (a *Source) markIdleSecrets(ctx context.Context, c *client.Client, stored []*pb.SecretStatus) error {
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Name: a.App, Brief: true})
	if err != nil || len(resp.GetApps()) == 0 || resp.GetApps()[0].GetCurrent() == 0 {
		return err
	}
	app := resp.GetApps()[0]
	for n, s := range a.secrets {
		used := slices.ContainsFunc(app.GetComponents(), func(c *pb.Component) bool {
			return slices.Contains(fact.SecretsOf(c.GetSpec()), s.name)
		})
		a.secrets[n].idle = !used && s.value == "" && slices.ContainsFunc(stored, func(other *pb.SecretStatus) bool {
			return other.GetName() == s.name && other.GetChangedAt().AsTime().Before(app.GetReleases()[0].GetStartedAt().AsTime())
		})
	}
	return nil
}

// returningSecrets names the variables that would get a value back that a deploy has ended.
func (a *Source) returningSecrets() (all []caution) {
	for _, s := range a.secrets {
		if s.idle {
			all = append(all, caution{fmt.Sprintf("variable %s gets the value of the secret %s, which the current release doesn't use; "+
				"pass a value, or run `wasmatrix secret rm %[2]s`", s.variable, s.name), required})
		}
	}
	return all
}

// unusedSpinVariables names the lines of --env-file that are meant for a Spin app, and set none of
// its variables. After such a typo, a password would keep its default.
func (a *Source) unusedSpinVariables() []caution {
	if a.spin == nil {
		return nil
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(a.fromFiles)), func(name string) bool {
		isNamed := func(v spin.Variable) bool { return strings.EqualFold(name, v.Name.Value) }
		isSet := func(v spin.Variable) bool { return name == spin.EnvName(v.Name.Value) }
		meant := strings.HasPrefix(name, spin.EnvName("")) || slices.ContainsFunc(a.spinApp.Variables, isNamed)
		return !meant || slices.ContainsFunc(a.spinApp.Variables, isSet)
	})
	if len(lost) == 0 {
		return nil
	}
	return []caution{{"the app runs without these variables of --env-file: " + strings.Join(lost, ", ") +
		"; write SPIN_VARIABLE_NAME for a variable in [variables]", required}}
}

func (a *Source) spinOptions(set map[string]string) spin.Options {
	return spin.Options{
		Settings: Settings(), Similar: usage.Similar,
		Lookup: func(name string) (string, bool) {
			value, ok := a.Variable(spin.EnvName(name))
			for _, key := range slices.Sorted(maps.Keys(set)) {
				if strings.EqualFold(key, name) || strings.EqualFold(key, spin.EnvName(name)) {
					value, ok = set[key], true
					delete(set, key)
				}
			}
			return value, ok
		},
	}
}

// origin returns what Spin's manifest says about a component, or nothing for other apps.
func (a *Source) origin(component string) spin.Component {
	if a.spin == nil {
		return spin.Component{}
	}
	return a.spin.Origins[component]
}

// SpinFiles returns the absolute paths of the files that the guests of a Spin app get.
func (a *Source) SpinFiles() (paths []string) {
	if a.spin == nil {
		return nil
	}
	for _, c := range a.Components {
		found, _ := a.origin(c.Name).Files.List(a.dir, a.Private) // Resolve reports mistakes
		for _, path := range found {
			if path, err := filepath.Abs(path); err == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// noteSpin prints what the user of a Spin app may not expect.
func (a *Source) noteSpin(c *client.Client) {
	if a.spin != nil {
		for _, note := range a.spin.Notes {
			c.IO.Note("%s", note)
		}
	}
}

// addSpin is like add for a component of a Spin app.
func (r *Resolved) addSpin(ctx context.Context, c *client.Client, one appComponent) error {
	origin := r.source.origin(one.Name)
	if len(one.Dependencies) == 0 {
		if err := r.download(ctx, c, origin.Source, one.request); err != nil {
			return err
		}
	}
	if len(origin.Files.Mounts) == 0 {
		return r.add(ctx, c, one)
	}
	found, err := origin.Files.List(r.source.dir, r.source.Private)
	if err != nil {
		return err
	}
	at := origin.Files.Mounts[0].Source.Place
	if len(found) == 0 {
		return appfile.Problems{{Place: at, Message: "files: no file matches; build the files, or remove the setting"}}
	}
	dir, err := os.MkdirTemp("", "wasmatrix-spin-*")
	if err != nil {
		return fmt.Errorf("collect the files of %s: %w", one.Name, err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // it only has copies
	if err := copyFiles(dir, found); err != nil {
		return appfile.Problems{{Place: at, Message: "files: " + err.Error()}}
	}
	one.request.Directories = []spec.Directory{{Dir: dir, Path: "/"}}
	return r.add(ctx, c, one)
}

// download gets a module that has a URL, unless the cluster stores it already.
func (r *Resolved) download(ctx context.Context, c *client.Client, from spin.Source, req *spec.Request) error {
	if from.URL == "" {
		return nil
	}
	if r.modules[from.URL+" "+from.Digest] == nil {
		if _, err := upload.WholeHash(ctx, c, from.Digest); err == nil || rpc.CodeOf(err) != rpc.ModuleNotFound {
			return err
		}
		file, err := upload.FromURL(ctx, c, from.URL, from.Digest)
		if err != nil {
			return err
		}
		r.modules[from.URL+" "+from.Digest] = file
	}
	req.Module, req.Spec.ModuleHash = "", from.Digest
	return nil
}

// copyFiles copies files into a directory, at the paths that the guest has for them.
func copyFiles(dir string, files map[string]string) error {
	room := int64(upload.MaxModule)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		size, err := copyFile(filepath.Join(dir, filepath.FromSlash(name)), files[name], room+1)
		if err != nil {
			return fmt.Errorf("put %s at %s: %w", files[name], name, err)
		}
		if room -= size; room < 0 {
			return fmt.Errorf("they exceed %s, the maximum for a component; leave some out with exclude_files",
				output.Size(upload.MaxModule))
		}
	}
	return nil
}

func copyFile(to, from string, limit int64) (int64, error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return 0, err
	}
	out, err := os.Create(to)
	if err != nil {
		return 0, err
	}
	size, err := io.Copy(out, io.LimitReader(in, limit))
	return size, errors.Join(err, out.Close())
}
