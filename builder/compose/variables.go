package compose

import (
	"maps"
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
	// EnvFiles are the paths of the project's .env, and of the env_file of all services.
	EnvFiles []string

	// Env lacks the following variables. Links are about other services, whose host names exist only
	// in Compose. Required need a value that isn't set, so Compose would refuse to start.
	Links, Required []string
}

var hostVariable = regexp.MustCompile(`^(.+_)(HOST|HOSTNAME|ADDR|ADDRESS|SERVER)$`)

func (s *Service) takeVariables(r Request, p *project, c types.ServiceConfig) error {
	s.listEnvFiles(r, p)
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
		case p.Environment[name] == value: // `environment` may have only its name
			s.Inserted[name] = value
		}
	}
	s.takeLinks(p, c.Name)
	if empty = slices.DeleteFunc(empty, func(name string) bool { return slices.Contains(s.Links, name) }); len(empty) > 0 {
		s.notef("it has no values for %s: set those that the app needs in env or app-secrets", strings.Join(empty, ", "))
	}
	return nil
}

func (s *Service) listEnvFiles(r Request, p *project) {
	files := slices.Clone(p.dotEnv)
	for _, one := range p.AllServices() {
		for _, f := range one.EnvFiles {
			files = append(files, f.Path)
		}
	}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		if name := r.inProject(file); name != "" && isRegular(file) {
			s.EnvFiles = append(s.EnvFiles, name)
		}
	}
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
