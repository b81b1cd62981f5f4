package scaffold

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

var credential = regexp.MustCompile(`(?i)(^|_)(pass(word|wd)?|secret|token|key|pin|salt)$`)

// takeService adds the directories that a Compose file mounts, and names the other services.
func (p *project) takeService(s dockerfile.Service, l layout) {
	p.service, p.dataTargets = s, map[string]string{}
	for _, m := range s.Mounts {
		if m.ReadOnly || m.Source == "" || !p.isDir(m.Source) {
			continue
		}
		target := l.move(m.Target)
		p.dataTargets[m.Source] = target
		if p.isUntracked(m.Source) {
			p.mounted = append(p.mounted, m.Source)
		} else if l.shipped == "" || target != path.Join(projectDir, m.Source) {
			p.files = appendNew(p.files, m.Source+":"+target)
		}
	}
	switch others := strings.Join(s.Others, ", "); {
	case s.Links != nil:
		p.notef("%s: the app expects other services, which wasmatrix doesn't start: %s. Run them elsewhere, grant `tcp` to them, "+
			"and set these variables, which are left out: %s", s.File, others, strings.Join(s.Links, ", "))
	case s.Others != nil:
		p.notef("%s has other services, which wasmatrix doesn't start: %s. If the app needs them, run them elsewhere, "+
			"and grant `tcp` to them", s.File, others)
	}
}

// yields reports whether a variable of an env file replaces the one of the image. The image's
// passwords and the settings of its Compose file are examples, unlike its paths.
func (p *project) yields(name string) bool {
	_, isExample := p.service.Env[name]
	value := p.server.env[name]
	if value == "" || p.Dockerfile != "" && credential.MatchString(name) {
		return true
	}
	return (isExample || p.service.EnvFiles != nil) && !path.IsAbs(value) && name != "NODE_ENV" && name != "PORT"
}

// noteExamples names the variables of the image that the user must set or change.
func (p *project) noteExamples() {
	if p.Dockerfile == "" {
		return
	}
	var known, local []string
	for _, name := range slices.Sorted(maps.Keys(p.server.env)) {
		if value := p.server.env[name]; credential.MatchString(name) && value != "" && !path.IsAbs(value) {
			known = append(known, name)
		} else if localHost.MatchString(value) {
			local = append(local, name)
		}
	}
	if known != nil {
		p.notef("everyone who has the project knows the value of %s: replace it with a secret (docs/guide/secrets.md)",
			someOf(known))
	}
	if local != nil {
		p.notef("the value of %s names localhost: check it before the deploy", someOf(local))
	}
	unset := only(p.service.Unset, func(name string) bool { return !slices.Contains(p.secrets, name) })
	if len(unset) > 0 {
		p.notef("%s has no values for %s: add those that the app needs to env or app-secrets",
			p.service.File, strings.Join(unset, ", "))
	}
}
