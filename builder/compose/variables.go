package compose

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// Variables are those that a service adds to the ones of its image.
type Variables struct {
	Env map[string]string
	// FromFiles are the names in Env whose values come from env_file.
	FromFiles []string
	// Inserted has the variables that .env and this process have given to the Compose files.
	Inserted map[string]string
	// Secrets has those of both kinds that look like secrets. No file for Git may contain them.
	Secrets map[string]string
	// EnvFiles are the paths of the project's .env, and of the env_file of all services.
	EnvFiles []string

	// Env lacks the following variables. Links are about other services, whose host names exist only
	// in Compose. Required need a value that isn't set, so Compose would refuse to start.
	Links, Required []string
}

var (
	// Credential matches the names of variables for passwords and keys.
	Credential = regexp.MustCompile(`(?i)(^|_)(pass(word|wd)?|pw|(pass)?phrase|secret|token|key|pin|salt)$|_pwd$`)
	// plainValue matches the words and paths that are no secrets, unless their variable says so.
	plainValue   = regexp.MustCompile(`^(.{0,7}|[a-z/._-]*)$`)
	variableName = regexp.MustCompile(`^\w+$`)
	hostVariable = regexp.MustCompile(`^(.+_)(HOST|HOSTNAME|ADDR|ADDRESS|SERVER)$`)
)

func (s *Service) takeVariables(r Request, p *project, c types.ServiceConfig) error {
	s.EnvFiles = r.existing(p.envFiles())
	c.EnvFiles = slices.DeleteFunc(slices.Clone(c.EnvFiles), func(f types.EnvFile) bool {
		if bool(f.Required) && !isRegular(f.Path) {
			s.notef("%s is missing, so the app runs without its variables: create it, delete wasmatrix.yaml, and run init again",
				r.relative(f.Path))
		}
		return !isRegular(f.Path)
	})
	alone := types.Project{Services: types.Services{c.Name: c}, Environment: p.Environment}
	resolved, err := alone.WithServicesEnvironmentResolved(true)
	if err != nil {
		return err
	}
	all := resolved.Services[c.Name].Environment
	s.Env, s.Inserted = all.ToMapping(), p.inserted
	var empty []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		value := s.Env[name]
		_, isListed := c.Environment[name]
		switch {
		case strings.Contains(value, Unknown), strings.HasPrefix(value, "/run/secrets/"):
			s.Required = append(s.Required, name)
			delete(s.Env, name)
		case value == "" && isListed:
			empty = append(empty, name)
		case !isListed:
			s.FromFiles = append(s.FromFiles, name)
		}
	}
	for _, given := range []map[string]string{s.Env, s.Args} {
		for name, value := range given {
			if value != "" && p.Environment[name] == value { // the file may have only its name
				s.Inserted[name] = value
			}
		}
	}
	s.findSecrets(r, p)
	s.takeLinks(p, c.Name)
	if empty = slices.DeleteFunc(empty, func(name string) bool { return slices.Contains(s.Links, name) }); len(empty) > 0 {
		s.notef("it has no values for %s: set those that the app needs in env or app-secrets", strings.Join(empty, ", "))
	}
	return nil
}

func (p *project) envFiles() []string {
	files := slices.Clone(p.dotEnv)
	for _, one := range p.AllServices() {
		for _, f := range one.EnvFiles {
			files = append(files, f.Path)
		}
	}
	return files
}

func (p *project) privateFiles() []string {
	files := p.envFiles()
	for _, secret := range p.Secrets {
		files = append(files, secret.File)
	}
	return files
}

// existing returns the paths in the project for those of some files that it has.
func (r Request) existing(files []string) (names []string) {
	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		if name := r.inProject(file); name != "" && isRegular(file) {
			names = append(names, name)
		}
	}
	return names
}

// findSecrets picks the private values that look like secrets. One that the project's own files
// contain, such as the password app, is known to everyone, and may mean something else there.
func (s *Service) findSecrets(r Request, p *project) {
	s.Secrets = maps.Clone(s.Inserted)
	for _, name := range s.FromFiles {
		s.Secrets[name] = s.Env[name]
	}
	var public strings.Builder
	own := []string{filepath.Join(r.Dir, r.Dockerfile), filepath.Join(r.Dir, "package.json")}
	for _, file := range slices.Concat(own, p.ComposeFiles) {
		if isRegular(file) {
			text, _ := os.ReadFile(file) // then the value stays a secret
			public.Write(text)
		}
	}
	maps.DeleteFunc(s.Secrets, func(name, value string) bool {
		isPlain := len(value) < 3 || plainValue.MatchString(value) && !Credential.MatchString(name)
		return isPlain || !variableName.MatchString(name) || strings.Contains(public.String(), value)
	})
}

// takeLinks moves the variables that are about other services from Env to Links.
func (s *Service) takeLinks(p *project, own string) {
	var hosts, families []string
	for name, other := range p.Services {
		if host := regexp.QuoteMeta(name); name != own {
			hosts = append(hosts, `(//|@|host=|tcp\()`+host+`([:/ ]|$)|^`+host+`(:\d+)?$`)
		}
		if kind := infrastructure.FindString(other.Image); kind != "" && name != own {
			hosts = append(hosts, "^"+kind+"(ql|db)?$")
		}
	}
	isLink, err := regexp.Compile(strings.Join(hosts, "|"))
	if err != nil || hosts == nil { // thousands of services are too many for a pattern
		return
	}
	for name, value := range s.Env {
		if m := hostVariable.FindStringSubmatch(name); m != nil && isLink.MatchString(value) {
			families = append(families, m[1])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		isInFamily := slices.ContainsFunc(families, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if isInFamily || isLink.MatchString(s.Env[name]) {
			s.Links = append(s.Links, name)
			delete(s.Env, name)
		}
	}
}
