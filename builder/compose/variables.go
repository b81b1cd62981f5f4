package compose

import (
	"fmt"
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

	// Env lacks the Required variables, because only the user has their values. Either Compose lacks
	// them too, or they are Links: addresses of other services, whose names exist only in Compose.
	Required, Links []string
}

var (
	// Credential matches the names of variables for passwords and keys.
	Credential = regexp.MustCompile(`(?i)(^|_)(pass(word|wd)?|pw|(pass)?phrase|secret|token|key|pin|salt)$|_pwd$`)
	// plainValue matches the words and paths that are no secrets, unless their variable says so.
	plainValue   = regexp.MustCompile(`^(.{0,7}|[a-z/._-]*)$`)
	variableName = regexp.MustCompile(`^\w+$`)
	// namesNoHost matches the variables whose value only happens to be the name of a service.
	namesNoHost = regexp.MustCompile(`(?i)(name|user|pass(word)?|db|database|type|driver|dialect|client|engine|backend|store)$`)
	// hostInText matches a host in a URL or in a connection string, or with a port.
	hostInText = regexp.MustCompile(`(?:@|//(?:[^/@]*@)?|(?i:host|server)=|tcp\()([\w.-]+)|^([\w.-]+):\d+$`)
)

func (s *Service) takeVariables(r Request, p *project, c types.ServiceConfig) error {
	s.EnvFiles = r.existing(p.envFiles())
	for _, f := range c.EnvFiles {
		if bool(f.Required) && !isRegular(f.Path) {
			return fmt.Errorf("its env_file %s is missing; create that file, as for `docker compose up`", r.relative(f.Path))
		}
	}
	c.EnvFiles = slices.DeleteFunc(slices.Clone(c.EnvFiles), func(f types.EnvFile) bool { return !isRegular(f.Path) })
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
	if len(empty) > 0 {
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

// takeLinks takes the addresses of other services out of Env. Without them, an app may fall back to
// an empty database of its own, so they are required.
func (s *Service) takeLinks(p *project, own string) {
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		value := s.Env[name]
		hosts := hostInText.FindAllStringSubmatch(value, -1)
		mayBeHost := strings.Contains(strings.ToUpper(name), "HOST") || !namesNoHost.MatchString(name)
		isNamed := func(other string) bool {
			return other != own && (value == other && mayBeHost ||
				slices.ContainsFunc(hosts, func(m []string) bool { return m[1]+m[2] == other }))
		}
		if slices.ContainsFunc(p.ServiceNames(), isNamed) {
			s.Links, s.Required = append(s.Links, name), append(s.Required, name)
			delete(s.Env, name)
		}
	}
}
