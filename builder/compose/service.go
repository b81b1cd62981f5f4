package compose

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
)

// Service describes how a Compose file runs an image. Paths without a leading slash are in the
// project. Empty fields leave the image as it is.
type Service struct {
	// File is the path of the first Compose file.
	File, Name string

	// Context, Target and Args are the settings of its build.
	Context, Target string
	Args            map[string]string

	Entrypoint, Command []string
	WorkingDir          string
	StopSignal          string
	StopTimeout         *time.Duration
	Ports               []int // for TCP
	// Check is the command of the health check. If it is empty but not nil, there is none.
	Check  []string
	Mounts []Mount

	Variables

	// Private are the files with variables or secrets of any service, also of an ignored one.
	Private []string
	// Others are the other services, with their images.
	Others []string
	// Notes say what the other fields lack.
	Notes []string
}

// Mount is a volume or a config of a service.
type Mount struct {
	// Source is a path in the project, or "". Outside is then the name of a volume, a path of the
	// host, or "" for an anonymous volume.
	Source, Outside string
	Target          string
	ReadOnly        bool
}

func (s *Service) describe(r Request, p *project, name string) error {
	c := p.Services[name]
	s.Name, s.Entrypoint, s.Command, s.WorkingDir, s.Check = name, c.Entrypoint, c.Command, c.WorkingDir, checkOf(c.HealthCheck)
	s.StopSignal, s.StopTimeout = c.StopSignal, (*time.Duration)(c.StopGracePeriod)
	if c.Build != nil {
		s.Context, s.Target, s.Args = r.inProject(c.Build.Context), c.Build.Target, c.Build.Args.ToMapping()
	}
	for _, port := range c.Ports {
		if port.Protocol == "tcp" {
			s.Ports = append(s.Ports, int(port.Target))
		}
	}
	for _, port := range c.Expose {
		if number, err := strconv.Atoi(strings.TrimSuffix(port, "/tcp")); err == nil {
			s.Ports = append(s.Ports, number)
		}
	}
	s.takeMounts(r, p, c)
	for _, other := range p.ServiceNames() {
		if image := strings.ReplaceAll(p.Services[other].Image, Unknown, "…"); other != name {
			s.Others = append(s.Others, strings.TrimSuffix(other+" ("+image+")", " ()"))
		}
	}
	unused, err := unusedKeys(p, c)
	if err != nil {
		return err
	}
	if len(unused) > 0 {
		s.notef("the app runs without these settings of the service %s: %s", name, strings.Join(unused, ", "))
	}
	return s.takeVariables(r, p, c)
}

func (s *Service) notef(format string, args ...any) {
	s.Notes = append(s.Notes, s.File+": "+fmt.Sprintf(format, args...))
}

// inProject returns the path in the project for one on this machine, or "".
func (r Request) inProject(name string) string {
	if name = r.relative(name); fs.ValidPath(name) {
		return name
	}
	return ""
}

func checkOf(c *types.HealthCheckConfig) []string {
	switch {
	case c == nil, !c.Disable && len(c.Test) == 0:
		return nil
	case c.Disable, c.Test[0] == "NONE":
		return []string{}
	case c.Test[0] == "CMD":
		return c.Test[1:]
	}
	return append([]string{"sh", "-c"}, c.Test[1:]...)
}

func (s *Service) takeMounts(r Request, p *project, c types.ServiceConfig) {
	for _, v := range c.Volumes {
		m := Mount{Outside: v.Source, Target: path.Join("/", v.Target), ReadOnly: v.ReadOnly}
		if source := r.inProject(v.Source); v.Type == types.VolumeTypeBind && source != "" {
			m.Source, m.Outside = source, ""
		}
		s.Mounts = append(s.Mounts, m)
	}
	for _, config := range c.Configs {
		m := Mount{Target: path.Join("/", cmp.Or(config.Target, config.Source)), ReadOnly: true}
		if file := p.Configs[config.Source].File; isRegular(file) {
			m.Source = r.inProject(file)
		}
		if m.Source == "" {
			s.notef("the config %s is no file of the project: save it as one, and add \"FILE:%s\" to `files`", config.Source, m.Target)
			continue
		}
		s.Mounts = append(s.Mounts, m)
	}
}

func isRegular(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}
