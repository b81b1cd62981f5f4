package compose

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

var (
	// NotForProduction matches the names of files and stages for other purposes.
	NotForProduction = regexp.MustCompile(
		`(?i)(^|[/._-])(dev|development|devcontainer|debug|tests?|e2e|integration|examples?|docs?)\d*($|[/._-])`)
	// infrastructure matches the images of well-known servers that run beside an app.
	infrastructure = regexp.MustCompile(`postgres|pgvector|postgis|timescale|mysql|mariadb|mongo|redis|valkey|memcached|minio|` +
		`rabbitmq|elasticsearch|meilisearch|clickhouse|nginx|caddy|traefik|adminer|watchtower`)
	forDevelopment = regexp.MustCompile(`\b(dev|nodemon|air|watch)\b`)
	separators     = strings.NewReplacer("-", "", "_", "", ".", "")
)

// unfit says why valid files have no service for production that runs the image.
type unfit string

func (u unfit) Error() string { return string(u) }

// choose returns the name of the server among the services that `docker compose up` starts.
func (r Request) choose(p *project) (string, error) {
	if r.Service != "" {
		enabled, err := p.WithServicesEnabled(r.Service)
		if _, exists := p.AllServices()[r.Service]; !exists {
			return "", fmt.Errorf("it has no service %s, only %s", r.Service, namesOf(p.AllServices()))
		}
		p.Project = enabled
		return r.Service, err
	}
	best, names := 1, []string(nil)
	for _, name := range p.ServiceNames() {
		switch score := r.score(p, p.Services[name]); {
		case score > best:
			best, names = score, []string{name}
		case score == best:
			names = append(names, name)
		}
	}
	switch {
	case len(p.Services) == 0:
		return "", unfit("it starts no service without a profile; choose one with --service")
	case len(names) == 0:
		return "", unfit(fmt.Sprintf("none of its services, %s, runs this image", namesOf(p.Services)))
	case len(names) > 1:
		return "", fmt.Errorf("each of the services %s may be the server", strings.Join(names, ", "))
	}
	return names[0], nil
}

func namesOf(all types.Services) string { return strings.Join(slices.Sorted(maps.Keys(all)), ", ") }

// score says how likely a service is the server of the Dockerfile's image. It is 0 if it isn't.
func (r Request) score(p *project, s types.ServiceConfig) (score int) {
	image, _, _ := strings.Cut(s.Image, ":")
	hasName := slices.ContainsFunc(r.Names, func(own string) bool {
		own = strings.ToLower(separators.Replace(own))
		return len(own) > 2 && strings.Contains(strings.ToLower(separators.Replace(image+" "+s.Name)), own)
	})
	isBuilt := func(other types.ServiceConfig) bool { return r.builds(other) && other.Image == s.Image }
	switch {
	case isJob(p, s.Name):
		return 0
	case r.builds(s), s.Build == nil && slices.ContainsFunc(slices.Collect(maps.Values(p.Services)), isBuilt):
		score = 24
	case s.Build != nil, infrastructure.MatchString(path.Base(image)):
		return 0
	case hasName:
		score = 16
	case len(p.Services) == 1, slices.Contains([]string{"app", "web", "server"}, s.Name):
		score = 8
	default:
		return 0
	}
	for weight, holds := range map[int]bool{4: len(s.Ports) > 0, 2: len(s.Expose) > 0, 1: s.Command == nil} {
		if holds {
			score += weight
		}
	}
	return score
}

// builds reports whether a service builds the Dockerfile.
func (r Request) builds(s types.ServiceConfig) bool {
	if s.Build == nil || s.Build.Dockerfile == "" {
		return false
	}
	file := s.Build.Dockerfile
	if !filepath.IsAbs(file) {
		file = filepath.Join(s.Build.Context, file)
	}
	return r.relative(file) == r.Dockerfile
}

// isJob reports whether another service waits for the end of one.
func isJob(p *project, name string) bool {
	for _, s := range p.Services {
		if s.DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully {
			return true
		}
	}
	return false
}

func (r Request) isForDevelopment(s types.ServiceConfig) bool {
	source, target := r.Dir, ""
	if s.Build != nil {
		source, target = s.Build.Context, s.Build.Target
	}
	return NotForProduction.MatchString(target) || forDevelopment.MatchString(strings.Join(s.Command, " ")) ||
		slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == source })
}
