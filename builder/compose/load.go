package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

// Unknown stands for the value of a variable that a Compose file requires, and that isn't set.
const Unknown = "\ufffd"

// Request says whose service to find.
type Request struct {
	// Dir is the project's directory on this machine, and Dockerfile a path in it.
	Dir, Dockerfile string
	// Names are the project's own. They tell its service from others.
	Names []string
	// Service is the name that the user has chosen, or "".
	Service string
}

// Find returns the service that runs a Dockerfile's image. The Compose file is beside the
// Dockerfile, or at the top of the project. Without such a service, the result has no File. Find
// returns an error if Compose would refuse the files, or if several services may be the server.
func Find(r Request) (found Service, _ error) {
	for _, dir := range slices.Compact([]string{path.Dir(r.Dockerfile), "."}) {
		files, err := r.filesIn(dir)
		if err == nil {
			found, err = r.find(dir, files, found)
		}
		if err != nil || found.File != "" {
			return found, err
		}
	}
	if r.Service != "" {
		return Service{}, fmt.Errorf("the project has no Compose file with the service %s", r.Service)
	}
	return found, nil
}

// FileIn returns the name of the Compose file that a directory has, or "".
func FileIn(dir string) string { return firstIn(dir, cli.DefaultFileNames) }

func firstIn(dir string, names []string) string {
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Mode().IsRegular() {
			return name
		}
	}
	return ""
}

// filesIn returns the paths of the files that Compose reads if it starts in a directory of the
// project. Its own search would begin in our working directory, and leave the project.
func (r Request) filesIn(dir string) (files []string, _ error) {
	home := filepath.Join(r.Dir, dir)
	options, err := cli.NewProjectOptions(nil, cli.WithWorkingDirectory(home), cli.WithOsEnv, cli.WithEnvFiles(), cli.WithDotEnv)
	switch {
	case err != nil && FileIn(home) == "": // this .env is in the syntax of another reader
		return nil, nil
	case err != nil:
		return nil, err
	}
	if list := options.Environment[consts.ComposeFilePath]; list != "" {
		files = strings.Split(list, cmp.Or(options.Environment[consts.ComposePathSeparator], string(os.PathListSeparator)))
	} else if FileIn(home) != "" {
		files = slices.DeleteFunc([]string{FileIn(home), firstIn(home, cli.DefaultOverrideFileNames)}, isEmpty)
	}
	for n, name := range files {
		if !filepath.IsAbs(name) {
			files[n] = filepath.Join(home, name)
		}
	}
	return files, nil
}

func isEmpty(text string) bool { return text == "" }

// find completes a service that has only what earlier files have left: notes and private files. If
// the files have no server for production, it tries again without the last one.
func (r Request) find(dir string, files []string, s Service) (Service, error) {
	for ; len(files) > 0; files = files[:len(files)-1] {
		p, err := r.load(dir, files)
		name := ""
		if err == nil {
			s.Private = append(s.Private, r.existing(p.privateFiles())...)
			name, err = r.choose(p)
		}
		if err == nil && r.Service == "" && r.isForDevelopment(p.Services[name]) {
			err = unfit("its service " + name + " is for development")
		}
		if why, ok := errors.AsType[unfit](err); ok {
			s.Notes = append(s.Notes, fmt.Sprintf("%s is ignored: %s", r.relative(files[len(files)-1]), why))
			continue
		}
		s.File = r.relative(files[0])
		if err == nil {
			err = s.describe(r, p, name)
		}
		if err != nil {
			return Service{}, fmt.Errorf("%s: %w", s.File, err)
		}
		break
	}
	return s, nil
}

// project is a Compose project whose env_file settings haven't been read.
type project struct {
	*types.Project

	dotEnv   []string          // the paths of the files that have its variables
	inserted map[string]string // the variables that its files have asked for
	unset    []string          // those that have no value
}

func (r Request) load(dir string, files []string) (*project, error) {
	logrus.SetOutput(io.Discard) // only compose-go uses it, to warn of old syntax and of missing variables
	p := &project{inserted: map[string]string{}}
	options, err := cli.NewProjectOptions(files,
		cli.WithWorkingDirectory(filepath.Join(r.Dir, dir)), cli.WithOsEnv, cli.WithEnvFiles(), cli.WithDotEnv,
		cli.WithWorkingDirectory(filepath.Dir(files[0])), cli.WithEnvFiles(), cli.WithDotEnv,
		cli.WithDefaultProfiles(), cli.WithoutEnvironmentResolution, cli.WithoutLabelsResolution,
		cli.WithLoadOptions(func(o *loader.Options) {
			if o.Interpolate != nil { // the option is also applied while the files are only being found
				o.Interpolate.Substitute = p.substitute
			}
		}))
	if err != nil {
		return nil, err
	}
	if loader.NormalizeProjectName(filepath.Base(options.WorkingDir)) == "" { // users of Compose must pass a name then
		options.Name = "app"
	}
	p.dotEnv = options.EnvFiles
	p.Project, err = options.LoadProject(context.Background())
	if unset := slices.Compact(slices.Sorted(slices.Values(p.unset))); err != nil && len(unset) > 0 {
		return nil, fmt.Errorf("%w; these variables have no value, so check whether .env must set them: %s", err,
			strings.Join(unset, ", "))
	}
	return p, err
}

// substitute notes the variables of a text. A fresh clone lacks the required ones, so they don't
// fail the load.
func (p *project) substitute(text string, lookup template.Mapping) (string, error) {
	required := map[string]bool{}
	for {
		result, err := template.SubstituteWithOptions(text, func(name string) (string, bool) {
			if required[name] {
				return Unknown, true
			}
			value, isSet := lookup(name)
			if isSet {
				p.inserted[name] = value
			} else {
				p.unset = append(p.unset, name)
			}
			return value, isSet
		}, template.WithoutLogging)
		missing, ok := errors.AsType[*template.MissingRequiredError](err)
		if !ok || required[missing.Variable] {
			return result, err
		}
		required[missing.Variable] = true
	}
}

// relative returns the path in the project for one on this machine. It may lead out of the project.
func (r Request) relative(name string) string {
	if below, err := filepath.Rel(r.Dir, name); err == nil {
		name = below
	}
	return filepath.ToSlash(name)
}
