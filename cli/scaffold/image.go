package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/dockerfile"
	"github.com/wasmatrix/wasmatrix/fact"
)

var (
	// hostVariables name files of the base image. A guest gets root certificates and time zones
	// without them.
	hostVariables = strings.Fields("PATH DEBIAN_FRONTEND SSL_CERT_FILE SSL_CERT_DIR ZONEINFO")
	// hostPath matches what images copy from a distribution of Linux.
	hostPath = regexp.MustCompile(`^/(tmp$|(usr/(local/)?)?(s?bin|lib(64)?)(/|$)|etc/(ssl|passwd|group|mime|nsswitch))|` +
		`ca-certificates|zoneinfo`)
	// unreadFile matches the files that are for people, git or a shell.
	unreadFile   = regexp.MustCompile(`(^|/)(\.git|LICENSE[^/]*|[^/]*\.sh|[^/.]*entrypoint)$`)
	settingsFile = regexp.MustCompile(`^[\w./-]+\.(ya?ml|toml|json|ini|conf|cfg)$`)
	// readDirectories are the usual names for pages, templates and migrations.
	readDirectories = strings.Fields("public static assets views templates locales migrations drizzle")
	usualSettings   = strings.Fields("config configs conf config.*")
	// nestedDirectories are such directories in the usual layouts of Go.
	nestedDirectories = strings.Fields(`web/static web/assets web/public web/templates web/views ui/html ui/static db/migrations
		database/migrations sql/migrations sql/schema pb_public`)
	// usualPorts are those for HTTP, the most likely one first.
	usualPorts = []int{8080, 80, 3000, 8000}
)

// takeImage gives a project the settings of a Dockerfile. The caller has removed the program's code
// from its files.
func (p *project) takeImage(root fs.FS, name string, image *dockerfile.Image) {
	p.Dockerfile, p.args, p.env = name, image.Args, image.Env
	for _, note := range image.Notes {
		p.imageNotef("%s", note)
	}
	maps.DeleteFunc(p.env, func(name, _ string) bool { return slices.Contains(hostVariables, name) })
	if image.Workdir != "/" {
		p.env["PWD"] = image.Workdir
	}
	p.takePort(image.Ports)
	p.takeVolume(image)
	p.takeFiles(root, image)
	p.noteMissingSettings(root, image.Workdir)
}

func (p *project) imageNotef(format string, args ...any) {
	p.notef("%s: %s", p.Dockerfile, fmt.Sprintf(format, args...))
}

// takePort sets PORT, which chooses among the servers of a program.
func (p *project) takePort(ports []int) {
	if len(ports) == 0 {
		return
	}
	usual := only(usualPorts, func(port int) bool { return slices.Contains(ports, port) })
	unprivileged := prefer(ports, func(port int) bool { return port > 1023 })
	likely := prefer(unprivileged, func(port int) bool { return port/1000 == 8 }) // by custom
	p.env["PORT"] = cmp.Or(p.env["PORT"], strconv.Itoa(slices.Concat(usual, likely)[0]))
	if len(ports) > 1 {
		p.imageNotef("it exposes the ports %v; only the server on PORT, %s, gets requests", ports, p.env["PORT"])
	}
}

// takeVolume keeps the volume / unless the program surely writes to the image's only one. A guest's
// home directory and executable have other paths than in the container.
func (p *project) takeVolume(image *dockerfile.Image) {
	volumes := only(image.Volumes, func(dir string) bool { return !isBelow("/tmp", dir) && dockerfile.Known(dir) })
	if p.mkdir = volumes; len(volumes) != 1 || image.Program == "" {
		return
	}
	named := slices.ContainsFunc(p.values(), func(value string) bool { return strings.Contains(value, volumes[0]) })
	moved := slices.ContainsFunc([]string{"/root", "/home", path.Dir(image.Program)}, func(dir string) bool {
		return dir != "/" && isBelow(dir, volumes[0])
	})
	if named || !moved {
		p.volume = volumes[0]
	}
}

func (p *project) takeFiles(root fs.FS, image *dockerfile.Image) {
	var made []string
	for _, f := range image.Files {
		switch {
		case unreadFile.MatchString(f.Path), f.Source == "" && hostPath.MatchString(f.Path):
		case f.Made != "", !dockerfile.Known(f.Path):
			made = append(made, f.Path)
		case f.Source == "":
			p.mkdir = append(p.mkdir, f.Path)
		case f.Source == ".":
			p.takeUsualFiles(root, f.Path)
			p.imageNotef("it copies the whole project to %s; check that `files` has all that the program reads", f.Path)
		default:
			if p.files = append(p.files, f.Source+":"+f.Path); f.Edited {
				p.imageNotef("it edits its copy of %s, but the program gets the unedited file", f.Source)
			}
		}
	}
	if made != nil {
		p.imageNotef("the project lacks %.200s; if the program reads these paths, build them, and add them to `files`",
			strings.Join(made, ", "))
	}
	p.mkdir = append(p.mkdir, image.Workdir)
	slices.Sort(p.mkdir)
	p.mkdir = slices.DeleteFunc(slices.Compact(p.mkdir), func(dir string) bool {
		return isBelow(dir, cmp.Or(p.volume, "/")) ||
			slices.ContainsFunc(p.files, func(mount string) bool { return strings.Contains(mount+"/", ":"+dir+"/") })
	})
	if most := fact.MaxMounts - min(1, len(p.mkdir)); len(p.files) > most {
		p.imageNotef("`files` can have at most %d entries; put some of the files into one directory", most)
	}
}

// takeUsualFiles stands in for a copy of the whole project, which may have secrets and local data.
func (p *project) takeUsualFiles(root fs.FS, target string) {
	for _, pattern := range slices.Concat(usualSettings, readDirectories, nestedDirectories) {
		names, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, name := range names {
			if !hasOnlyGo(root, name) {
				p.files = append(p.files, name+":"+path.Join(target, name))
			}
		}
	}
}

// noteMissingSettings names the configuration files that users of the image mount themselves.
func (p *project) noteMissingSettings(root fs.FS, workdir string) {
	for _, value := range p.values() {
		name := value[strings.LastIndex(value, "=")+1:]
		if !settingsFile.MatchString(name) {
			continue
		}
		if !path.IsAbs(name) {
			name = path.Join(workdir, name)
		}
		if !slices.ContainsFunc(p.files, func(mount string) bool {
			source, target, _ := strings.Cut(mount, ":")
			rest, ok := dockerfile.Below(target, name)
			_, err := fs.Stat(root, path.Join(source, rest))
			return ok && err == nil
		}) {
			p.imageNotef("it names %s; unless the program creates that file, add \"FILE:%[1]s\" to `files`", name)
		}
	}
}

// values returns the arguments, and the values of the variables.
func (p *project) values() []string { return slices.Concat(p.args, slices.Sorted(maps.Values(p.env))) }

func isBelow(dir, name string) bool {
	_, ok := dockerfile.Below(dir, name)
	return ok
}
