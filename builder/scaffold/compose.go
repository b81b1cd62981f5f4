package scaffold

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/compose"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/fact"
)

var errCompose = errors.New("--service NAME chooses a service, and --service none ignores Compose")

func findService(r compose.Request) (compose.Service, error) {
	if r.Service == "none" {
		return compose.Service{}, nil
	}
	return compose.Find(r)
}

// takeService adds the directories that a Compose file mounts, and names the other services.
func (p *project) takeService(s compose.Service, l layout) {
	p.service, p.dataTargets = s, map[string]string{}
	for _, note := range s.Notes {
		p.notef("%s", note)
	}
	for _, m := range s.Mounts {
		p.takeMount(m, l)
	}
	switch others := strings.Join(s.Others, ", "); {
	case s.Links != nil:
		p.notef("%s: the app expects other services, which wasmatrix doesn't start: %s. Run them elsewhere, grant `tcp` to them, "+
			"and give the deploy their addresses in %s", s.File, others, strings.Join(s.Links, ", "))
	case s.Others != nil:
		p.notef("%s has other services, which wasmatrix doesn't start: %s. If the app needs them, run them elsewhere, "+
			"and grant `tcp` to them", s.File, others)
	}
}

func (p *project) takeMount(m compose.Mount, l layout) {
	target := l.move(m.Target)
	switch {
	case hostPath.MatchString(m.Target), passingPath.MatchString(m.Target), path.Base(m.Target) == "node_modules":
	case path.IsAbs(m.Outside):
		p.notef("the app starts without the data of %s: after the deploy, run `wasmatrix volume put %s`",
			m.Outside, shellLine([]string{p.App + ".web", m.Outside, target}))
	case m.Outside != "":
		saved := "../" + p.App + "-" + m.Outside // the project's own files are deployed
		p.notef("the app starts without the data of the volume %s: after the deploy, stop the container, and run "+
			"`docker compose cp %s` and `wasmatrix volume put %s`",
			m.Outside, shellLine([]string{p.service.Name + ":" + m.Target, saved}), shellLine([]string{p.App + ".web", saved, target}))
	case m.ReadOnly, m.Source == "", !p.isDir(m.Source):
	case p.isUntracked(m.Source):
		p.dataTargets[m.Source], p.mounted = target, append(p.mounted, m.Source)
	default:
		p.dataTargets[m.Source] = target
		if l.shipped == "" || target != path.Join(projectDir, m.Source) {
			p.files = appendNew(p.files, m.Source+":"+target)
		}
	}
}

// noteUnreadCompose names a Compose file that init hasn't looked at, because it uses no Dockerfile.
func (p *project) noteUnreadCompose(choices Choices) {
	if file := compose.FileIn(p.dir); file != "" && p.Dockerfile == "" && choices.Service != "none" {
		p.notef("init reads %s only together with a Dockerfile: compare its variables and volumes with wasmatrix.yaml", file)
	}
}

// dropUnshippedEnvFiles removes the env files that a container can't load, because its image lacks
// them. Without Compose, the user may pass them to `docker run`.
func (p *project) dropUnshippedEnvFiles() {
	rules, _ := projectfiles.ReadRules(p.local(".dockerignore"), "") // the deploy reports the error
	p.EnvFiles = only(p.EnvFiles, func(name string) bool {
		isMounted := slices.ContainsFunc(p.service.Mounts, func(m compose.Mount) bool { return m.Source == name })
		return p.service.File == "" || isMounted || rules.Keep(name, true)
	})
}

// isSetByContainer reports whether a variable is decided before the program loads its env files.
func (p *project) isSetByContainer(name string) bool {
	_, isSet := p.server.env[name]
	return p.service.File != "" && (isSet || slices.Contains(p.service.Required, name))
}

// yields reports whether a variable of an env file replaces the one of the image. The image's
// passwords are examples.
func (p *project) yields(name string) bool {
	return p.server.env[name] == "" || p.Dockerfile != "" && compose.Credential.MatchString(name)
}

// noteExamples names the variables that the user must change.
func (p *project) noteExamples() {
	if len(p.secrets) > fact.MaxSecrets {
		p.notef("a component can have at most %d secrets: move plain settings from app-secrets to env", fact.MaxSecrets)
	}
	if p.Dockerfile == "" {
		return
	}
	var known, local []string
	for _, name := range slices.Sorted(maps.Keys(p.server.env)) {
		if value := p.server.env[name]; compose.Credential.MatchString(name) && value != "" && !path.IsAbs(value) {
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
}
