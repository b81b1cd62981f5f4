package dockerfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Service describes how a Compose file runs the image.
type Service struct {
	// File is the path of the Compose file.
	File string
	// Env has the variables that it adds to those of the image.
	Env map[string]string
	// Unset are the variables whose values Compose takes from its own environment or from secrets.
	Unset []string
	// EnvFiles are paths in the project.
	EnvFiles []string
	Mounts   []Mount
	// Others are the other services, with their images, and Links the variables that are about them.
	// Env lacks these variables, because their host names exist only in Compose.
	Others, Links []string

	context, target string
	args            variables
	definition      service
}

// Mount is a volume of a service.
type Mount struct {
	// Source is a path in the project, or "" for a named volume and for other paths.
	Source, Target string
	ReadOnly       bool
}

// service is an entry of a Compose file.
type service struct {
	Image               string
	Build               buildSection
	Command, Entrypoint commandLine
	Environment         assignments
	EnvFile             entries `yaml:"env_file"`
	WorkingDir          string  `yaml:"working_dir"`
	Volumes, Ports      entries
	Profiles            []string
	Healthcheck         struct {
		Test    entries
		Disable bool
	}
}

var (
	composeFiles = strings.Fields("compose.yaml compose.yml docker-compose.yaml docker-compose.yml")
	// infrastructure matches the images of well-known servers that run beside an app.
	infrastructure = regexp.MustCompile(`postgres|pgvector|postgis|timescale|mysql|mariadb|mongo|redis|valkey|memcached|minio|` +
		`rabbitmq|elasticsearch|meilisearch|clickhouse|nginx|caddy|traefik|adminer|watchtower`)
	composeVariable = regexp.MustCompile(`\$\$|\$\w+|\$\{\w+(?::?-([^{}]*)|[^}]*)\}+`)
	hostVariable    = regexp.MustCompile(`^(.+_)(HOST|HOSTNAME|ADDR|ADDRESS|SERVER)$`)
	forDevelopment  = regexp.MustCompile(`\b(dev|nodemon|air|watch)\b`)
	separators      = strings.NewReplacer("-", "", "_", "", ".", "")
)

// findService returns the service that runs a Dockerfile's image. The Compose file is beside the
// Dockerfile, or at the top of the project.
func findService(project fs.FS, dockerfile string, ownNames []string) (_ Service, notes []string) {
	for _, dir := range slices.Compact([]string{path.Dir(dockerfile), "."}) {
		for _, name := range composeFiles {
			name = path.Join(dir, name)
			if _, err := fs.Stat(project, name); err != nil {
				continue
			}
			found, err := readService(project, name, dockerfile, ownNames)
			if err != nil {
				return Service{}, []string{fmt.Sprintf("%s is ignored: %.200s", name, err)}
			}
			return found, nil
		}
	}
	return Service{}, nil
}

func readService(project fs.FS, file, dockerfile string, ownNames []string) (Service, error) {
	text, err := readText(project, file)
	if err != nil {
		return Service{}, err
	}
	var content struct{ Services map[string]service }
	if err := yaml.Unmarshal([]byte(text), &content); err != nil {
		return Service{}, err
	}
	all, dir := content.Services, path.Dir(file)
	maps.DeleteFunc(all, func(_ string, s service) bool { return len(s.Profiles) > 0 && s.Build.Context == "" })
	best, own := 0, ""
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if score := all[name].score(name, dir, dockerfile, ownNames, len(all)); score > best {
			best, own = score, name
		}
	}
	if len(all) == 0 {
		return Service{}, errors.New("it starts no service without a profile")
	} else if own == "" {
		return Service{}, fmt.Errorf("none of its services, %s, runs this image", strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	d := all[own]
	s := Service{File: file, definition: d, args: variables(d.Build.Args), target: interpolate(d.Build.Target)}
	if context := path.Join(dir, d.Build.Context); d.Build.Context != "" && fs.ValidPath(context) {
		s.context = context
	}
	for _, name := range d.EnvFile {
		if name = path.Join(dir, name); fs.ValidPath(name) {
			s.EnvFiles = append(s.EnvFiles, name)
		}
	}
	for _, volume := range d.Volumes {
		s.Mounts = append(s.Mounts, mountOf(volume, dir))
	}
	if NotForProduction.MatchString(s.target) || forDevelopment.MatchString(strings.Join(d.Command, " ")) ||
		slices.ContainsFunc(s.Mounts, func(m Mount) bool { return m.Source == cmp.Or(s.context, ".") }) {
		return Service{}, fmt.Errorf("its service %s is for development", own)
	}
	delete(all, own)
	s.takeVariables(all)
	return s, nil
}

// score says how likely the service runs the Dockerfile's image. It is 0 if it doesn't.
func (s service) score(name, dir, dockerfile string, ownNames []string, services int) int {
	image, _, _ := strings.Cut(interpolate(s.Image), ":")
	hasName := slices.ContainsFunc(ownNames, func(own string) bool {
		own = strings.ToLower(separators.Replace(own))
		return len(own) > 2 && strings.Contains(strings.ToLower(separators.Replace(image+" "+name)), own)
	})
	serves := min(len(s.Ports), 1)
	switch {
	case s.Build.Context != "" && path.Join(dir, s.Build.Context, cmp.Or(s.Build.Dockerfile, "Dockerfile")) == dockerfile:
		return 6 + serves
	case s.Build.Context != "", infrastructure.MatchString(path.Base(image)):
		return 0
	case hasName:
		return 4 + serves
	case services == 1, slices.Contains([]string{"app", "web", "server"}, name):
		return 2 + serves
	}
	return 0
}

func mountOf(volume, dir string) Mount {
	parts := strings.Split(volume, ":")
	if len(parts) == 1 {
		return Mount{Target: absolute("/", volume)}
	}
	m := Mount{Target: absolute("/", parts[1]), ReadOnly: len(parts) > 2 && strings.HasPrefix(parts[2], "ro")}
	if source := path.Join(dir, parts[0]); strings.HasPrefix(parts[0], ".") && fs.ValidPath(source) {
		m.Source = source
	}
	return m
}

// takeVariables sorts the variables, and names the other services.
func (s *Service) takeVariables(others map[string]service) {
	s.Env = maps.Clone(s.definition.Environment)
	var hosts, families []string
	for _, name := range slices.Sorted(maps.Keys(others)) {
		image := interpolate(others[name].Image)
		s.Others = append(s.Others, strings.TrimSuffix(name+" ("+strings.ReplaceAll(image, Unknown, "…")+")", " ()"))
		host := regexp.QuoteMeta(name)
		hosts = append(hosts, `(//|@|host=|tcp\()`+host+`([:/ ]|$)|^`+host+`(:\d+)?$`)
		if kind := infrastructure.FindString(image); kind != "" {
			hosts = append(hosts, "^"+kind+"(ql|db)?$")
		}
	}
	isLink, err := regexp.Compile(strings.Join(hosts, "|"))
	links := func(name string) bool { return err == nil && hosts != nil && isLink.MatchString(s.Env[name]) }
	for name := range s.Env {
		if m := hostVariable.FindStringSubmatch(name); m != nil && links(name) {
			families = append(families, m[1])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		switch value := s.Env[name]; {
		case links(name), slices.ContainsFunc(families, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
			s.Links = append(s.Links, name)
		case !Known(value), strings.HasPrefix(value, "/run/secrets/"):
			s.Unset = append(s.Unset, name)
		default:
			continue
		}
		delete(s.Env, name)
	}
}

// apply changes the stage as the options of a container do.
func (s Service) apply(to *stage, image *Image) {
	d := s.definition
	maps.Copy(to.env, s.Env)
	if d.Entrypoint != nil {
		to.entrypoint, to.cmd = d.Entrypoint, nil
	}
	if d.Command != nil {
		to.cmd = d.Command
	}
	to.workdir = absolute(to.workdir, d.WorkingDir)
	for _, mapping := range d.Ports {
		port, err := strconv.Atoi(strings.TrimSuffix(mapping[strings.LastIndex(mapping, ":")+1:], "/tcp"))
		if err == nil && !slices.Contains(to.ports, port) {
			to.ports = append(to.ports, port)
		}
	}
	switch test := d.Healthcheck.Test; {
	case d.Healthcheck.Disable, slices.Equal(test, entries{"NONE"}):
		to.check = nil
	case len(test) > 1 && test[0] == "CMD":
		to.check = test[1:]
	case len(test) > 0:
		to.check = []string{"sh", "-c", test[len(test)-1]}
	}
	for _, m := range s.Mounts {
		info, err := fs.Stat(image.project, m.Source)
		switch {
		case err == nil && (!info.IsDir() || m.ReadOnly):
			image.add(File{Path: m.Target, Source: m.Source, IsDir: info.IsDir()})
		case path.Ext(m.Target) == ".sock":
			image.notef("%s mounts %s, but a guest can't reach the sockets of its host", s.File, m.Target)
		case err != nil && path.Ext(path.Base(m.Target)[1:]) != "" && path.Ext(m.Target) != ".d":
			image.add(File{Path: m.Target, Made: m.Target})
		case !m.ReadOnly:
			image.mkdir(m.Target)
		}
	}
}

// interpolate replaces variables with their defaults. It never reads their values, which may be
// secret.
func interpolate(text string) string {
	return composeVariable.ReplaceAllStringFunc(text, func(variable string) string {
		if variable == "$$" {
			return "$"
		}
		return cmp.Or(composeVariable.FindStringSubmatch(variable)[1], Unknown)
	})
}

// buildSection is a directory, or a map with more settings.
type buildSection struct {
	Context, Dockerfile, Target string
	Args                        assignments
}

func (b *buildSection) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		return node.Decode(&b.Context)
	}
	type plain buildSection
	b.Context = "."
	return node.Decode((*plain)(b))
}

// entries are one text or a list. A map in the list becomes its short form, such as SOURCE:TARGET.
type entries []string

func (e *entries) UnmarshalYAML(node *yaml.Node) error {
	nodes := node.Content
	if node.Kind != yaml.SequenceNode {
		nodes = []*yaml.Node{node}
	}
	*e = entries{}
	for _, one := range nodes {
		var long struct {
			Path, Source, Target string
			ReadOnly             bool `yaml:"read_only"`
		}
		var into any = &long.Path
		if one.Kind == yaml.MappingNode {
			into = &long
		}
		if err := one.Decode(into); err != nil {
			return err
		}
		if long.ReadOnly {
			long.Target += ":ro"
		}
		if long.Target != "" {
			long.Path = long.Source + ":" + long.Target
		}
		*e = append(*e, interpolate(long.Path))
	}
	return nil
}

// commandLine is a list, or a text that is split into words.
type commandLine []string

func (c *commandLine) UnmarshalYAML(node *yaml.Node) error {
	if err := (*entries)(c).UnmarshalYAML(node); err != nil || node.Kind == yaml.SequenceNode {
		return err
	}
	line := strings.NewReplacer("$", "\x00", "\n", "\x01").Replace(strings.TrimSpace((*c)[0])) // no shell expands it
	*c = commandLine{}
	for _, w := range word.FindAllString(line, -1) {
		*c = append(*c, strings.NewReplacer("\x00", "$", "\x01", "\n").Replace(variables{}.substitute(w)))
	}
	return nil
}

// assignments are a map, or a list of NAME=VALUE. A name without a value is [Unknown].
type assignments map[string]string

func (a *assignments) UnmarshalYAML(node *yaml.Node) error {
	*a = assignments{}
	var list entries
	var values map[string]*string
	var into any = &list
	if node.Kind == yaml.MappingNode {
		into = &values
	}
	err := node.Decode(into)
	for name, value := range values {
		if value != nil {
			name += "=" + interpolate(*value)
		}
		list = append(list, name)
	}
	for _, entry := range list {
		name, value, ok := strings.Cut(entry, "=")
		if !ok {
			value = Unknown
		}
		(*a)[name] = value
	}
	return err
}
