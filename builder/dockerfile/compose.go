package dockerfile

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/compose"
)

// required stands for the value of a variable that the user has yet to give.
const required = Unknown + "\u2060" // invisible in a note

// applyService changes a stage as the options of a container do.
func (i *Image) applyService(to *stage) {
	s := i.Service
	maps.Copy(to.env, s.Env)
	for _, name := range s.Required {
		to.env[name] = required
	}
	if s.Entrypoint != nil {
		to.entrypoint, to.cmd = s.Entrypoint, nil
	}
	if s.Command != nil {
		to.cmd = s.Command
	}
	if s.Check != nil {
		to.check = s.Check
	}
	to.workdir = absolute(to.workdir, s.WorkingDir)
	to.ports = append(to.ports, s.Ports...)
	for _, m := range s.Mounts {
		i.mount(m)
	}
}

func (i *Image) mount(m compose.Mount) {
	info, err := fs.Stat(i.project, m.Source)
	switch file := i.Service.File; {
	case i.takeZone(m.Outside, m.Target):
	case m.Target == localTime, m.Target == "/etc/timezone":
		i.hasZoneOfHost = true
	case err == nil && (!info.IsDir() || m.ReadOnly):
		i.add(File{Path: m.Target, Source: m.Source, IsDir: info.IsDir()})
	case path.Ext(m.Target) == ".sock":
		i.notef("%s mounts %s, but a guest can't reach the sockets of its host", file, m.Target)
	case err != nil && m.Target != "/" && path.Ext(path.Base(m.Target)[1:]) != "" && path.Ext(m.Target) != ".d":
		i.add(File{Path: m.Target, Made: m.Target})
	case !m.ReadOnly, m.Outside != "":
		i.mkdir(m.Target)
	}
}

const localTime = "/etc/localtime"

// takeZone reports whether a copy or a link sets the time zone, and notes that zone.
func (t *tree) takeZone(source, target string) bool {
	_, zone, ok := strings.Cut(source, "/zoneinfo/")
	if ok = ok && target == localTime; ok && Known(zone) {
		t.zone = zone
	}
	return ok
}

// setZone gives the programs the image's time zone as a variable, since a guest has no file for it.
func (i *Image) setZone() {
	switch {
	case i.Server.has("TZ"):
	case i.hasZoneOfHost:
		i.notef("%s mounts the time zone of its host, but a guest runs in UTC: set TZ in env", i.Service.File)
	case i.zone != "":
		for _, c := range append(slices.Clone(i.Before), i.Server) {
			c.Env["TZ"] = i.zone
		}
	}
}
