package dockerfile

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// supervisors have arguments of their own, and start programs in ways that we don't follow.
	supervisors = append(strings.Fields("init s6-svscan supervisord runsvdir litestream litefs su make"), shells...)
	proxies     = strings.Fields("nginx caddy httpd haproxy")
	scriptName  = regexp.MustCompile(`\.sh$|entrypoint[^/.]*$`)
	localURL    = regexp.MustCompile(`(?:^|[\s'"]|http://)(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\])(?::(\d+))?(/[\w./?=&%~-]*)?`)
)

// Run returns the programs that a command starts in a container of the image. Files that its
// scripts create become part of the image.
func (i *Image) Run(c Command) ([]Command, error) {
	s := &shell{tree: &i.tree}
	err := s.evaluate(c)
	return s.commands, err
}

// Script returns a command that runs a shell script as a child of c.
func (c Command) Script(text string) Command {
	c.Args = []string{"sh", "-c", text}
	return c
}

// CutServer returns the last command that isn't beside others, and the remaining commands. If that
// is a proxy such as nginx, the server is the last other command in the background.
func CutServer(all []Command) (server Command, others []Command, ok bool) {
	behindProxy := false
	for at, c := range slices.Backward(all) {
		switch isProxy := slices.Contains(proxies, path.Base(c.Args[0])); {
		case isProxy && !c.Beside && slices.ContainsFunc(all, func(other Command) bool { return other.background }):
			behindProxy = true
		case !behindProxy && !c.Beside, behindProxy && c.background && !isProxy:
			c.Missing, c.Beside = "", false
			return c, slices.Delete(slices.Clone(all), at, at+1), true
		}
	}
	return Command{}, all, false
}

// start evaluates the command of a container.
func (i *Image) start(c Command, cmd []string) {
	i.Server = Command{Dir: c.Dir, Env: maps.Clone(c.Env)}
	maps.DeleteFunc(i.Server.Env, func(_, value string) bool { return value == required })
	if len(c.Args) == 0 {
		return
	}
	all, err := i.Run(c)
	server, others, ok := CutServer(all)
	switch {
	case err != nil:
	case !ok:
		err = errors.New("it ends in no single program")
	case !Known(append([]string{server.Dir}, server.Args...)...):
		err = errors.New("other programs compute its command " + server.String())
	case scriptName.MatchString(server.Args[0]):
		cmd, err = server.Args[1:], errors.New("the project lacks "+server.Args[0])
	case slices.Contains(supervisors, path.Base(server.Args[0])):
		cmd, err = nil, errors.New(path.Base(server.Args[0])+" starts the server")
	}
	if err != nil {
		if c = unwrap(c); len(cmd) < len(c.Args) {
			i.Given = cmd
		}
		line := strings.Replace(c.String(), "`/bin/sh -c ", "`", 1)
		i.notef("can't follow %s, because %s: check the arguments and variables", line, err)
		return
	}
	for _, name := range slices.Sorted(maps.Keys(server.Env)) {
		value, inherited := c.Env[name]
		if strings.Contains(server.Env[name], required) { // also one that a script derives
			i.Service.Required = append(i.Service.Required, name)
		} else if !Known(server.Env[name]) {
			i.notef("the variable %s gets its value when the container starts: check it", name)
			server.Env[name] = value
		}
		if !Known(server.Env[name]) || server.Env[name] == "" && !inherited {
			delete(server.Env, name)
		}
	}
	for _, other := range others {
		maps.DeleteFunc(other.Env, func(name, value string) bool { return !Known(value) || value == "" && !server.has(name) })
	}
	i.Server, i.Before = server, others
}

func (c Command) has(variable string) bool {
	_, ok := c.Env[variable]
	return ok
}

// check finds the request of a health check.
func (i *Image) check(c Command) {
	probe := Image{tree: i.clone()}
	all, _ := probe.Run(c) // a script may fail on the unknown answer
	for _, one := range all {
		for _, arg := range one.Args {
			if m := localURL.FindStringSubmatch(arg); m != nil && (m[2] != "" || strings.HasSuffix(arg, m[0])) {
				i.CheckPort, i.CheckPath = cmp.Or(m[1], "80"), cmp.Or(m[2], "/")
				return
			}
		}
	}
	if len(all) > 0 {
		i.notef("the health check %s is left out; if the app has a path for that, add `http-check`", all[0])
	}
}
