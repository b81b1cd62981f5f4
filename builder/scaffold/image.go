package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/compose"
	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/fact"
)

// writtenDir gets the files whose text is in the Dockerfile.
const writtenDir = "wasmatrix.files"

var (
	isDockerfile = regexp.MustCompile(`(?i)^(docker|container)file([._-].*)?$|\.dockerfile$`)
	// aboutDockerfile matches files such as the grammar of a highlighter.
	aboutDockerfile = regexp.MustCompile(`\.(dockerignore|[cm]?js|ts|go|json|md|svg|ya?ml)$`)
	// releaseDirectory matches where projects that keep all their tooling in dev build their image.
	releaseDirectory = regexp.MustCompile(`^dev/(build|release|prod|production)/`)
	// hostVariable matches the variables of the base image, of Docker, of compilers and of package
	// managers. A guest gets root certificates and time zones without them.
	hostVariable = regexp.MustCompile(`^(PATH|DEBIAN_FRONTEND|SSL_CERT_(FILE|DIR)|ZONEINFO|LD_\w+|P?[UG]ID|` +
		`(TARGET|BUILD)(PLATFORM|OS|ARCH|VARIANT)|PNPM_HOME|COREPACK_\w+|(?i:npm_config_\w+)|` +
		`(C|CXX|LD|RUST)FLAGS|CGO_.*|GO(PATH|ROOT|BIN|OS|ARCH|FLAGS|PROXY|PRIVATE|SUMDB|(MOD)?CACHE|TOOLCHAIN|111MODULE))$`)
	// hostPath matches what images copy from a distribution of Linux.
	hostPath = regexp.MustCompile(`^/(tmp$|(usr/(local/)?)?(s?bin|lib(64)?)(/|$)|` +
		`etc/(ssl|passwd|group|shadow|mime|nsswitch|localtime|timezone|apt|apk))|ca-certificates|zoneinfo`)
	passingPath = regexp.MustCompile(`^/(tmp|(var/)?run|proc|dev)(/|$)`)
	programPath = regexp.MustCompile(`^/(usr/(local/)?)?s?bin/[^/]+$`)
	// mountPoint matches a path in a directory where users of an image usually mount a volume.
	mountPoint = regexp.MustCompile(`(?:^|[=:]|://)(/(?:data|config|db|storage|uploads))(?:/|$)`)
	// unreadFile matches the files that are for people, git, a shell or a package manager.
	unreadFile = regexp.MustCompile(`(^|/)(\.git|LICENSE[^/]*|[^/]*\.sh|[^/.]*entrypoint|\.npmrc|\.yarn[^/]*|` +
		`package-lock\.json|yarn\.lock|pnpm-[a-z]+\.yaml)$`)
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

// layout says where a guest has the files of an image. The zero value keeps all paths, as for Go.
type layout struct {
	// home is the directory of the image that has the server, and guestHome its path in the guest.
	home, guestHome string
	// shipped is the directory of the project that the server gets as a whole, in projectDir.
	shipped string
}

// move replaces the home directory in a path, an argument or a variable.
func (l layout) move(value string) string {
	if l.home == "" || l.home == "/" {
		return value
	}
	inHome := regexp.MustCompile(`(^|[:=, ]|://)` + regexp.QuoteMeta(strings.ToValidUTF8(l.home, "?")) + `(/|$)`)
	return inHome.ReplaceAllString(value, "${1}"+strings.ReplaceAll(l.guestHome, "$", "$$")+"${2}")
}

// place returns the guest's path for a file of the image that comes from the project.
func (l layout) place(name string) string {
	if l.home == "/" {
		return path.Join(l.guestHome, name)
	}
	return l.move(name)
}

// apply moves the paths of a program.
func (l layout) apply(p *program) {
	p.args, p.dir, p.unless = slices.Clone(p.args), l.place(p.dir), l.move(p.unless)
	for n, arg := range p.args {
		p.args[n] = l.move(arg)
	}
	for name, value := range p.env {
		p.env[name] = l.move(value)
	}
}

// readImages reads the Dockerfile that the user has given, or else all that may be for production,
// the most likely one first.
func (p *project) readImages(choices Choices, ownNames []string) (images []*dockerfile.Image, _ error) {
	given, names := choices.Dockerfile, findDockerfiles(p.dir)
	switch {
	case given == "none":
		return nil, nil
	case given != "" && !filepath.IsLocal(p.relative(given)):
		return nil, invalid("--dockerfile %s: must be a file in %s", given, p.dir)
	case given != "":
		names = []string{p.relative(given)}
	}
	for n, name := range names {
		service, err := findService(compose.Request{Dir: p.dir, Dockerfile: name, Names: ownNames, Service: choices.Service})
		if err != nil && n == 0 {
			return nil, invalid("%w. %w. Nothing was created", err, errCompose)
		}
		var image *dockerfile.Image
		if err == nil {
			image, err = dockerfile.Read(ownFiles{p}, name, service)
		}
		switch {
		case err == nil:
			images = append(images, image)
		case given != "":
			return nil, invalid("--dockerfile: %w", err)
		default:
			p.notef("%s; %s is ignored", err, name)
		}
	}
	return images, nil
}

func findDockerfiles(dir string) (names []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error { // it returns no error
		if err != nil || entry.IsDir() && skipped.MatchString(entry.Name()) && name != ".docker" {
			return fs.SkipDir
		}
		if !entry.IsDir() && isDockerfile.MatchString(entry.Name()) && !aboutDockerfile.MatchString(name) {
			names = append(names, name)
		}
		return nil
	})
	names = slices.DeleteFunc(names, func(name string) bool {
		return compose.NotForProduction.MatchString(releaseDirectory.ReplaceAllString(name, ""))
	})
	names = appendNew(only(names, forProduction.MatchString), names...) // they win among equals
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Or(strings.Count(a, "/")-strings.Count(b, "/"), len(path.Base(a))-len(path.Base(b)))
	})
	return names
}

// isDefault reports whether `docker build` reads an image's Dockerfile without an option.
func isDefault(image *dockerfile.Image) bool { return !strings.ContainsAny(image.Name, "/._-") }

func (p *project) relative(name string) string {
	if below, err := filepath.Rel(p.dir, name); err == nil {
		name = below
	}
	return filepath.ToSlash(filepath.Clean(name))
}

// takeImage translates an image into the settings of the project. The caller has set the server and
// the steps, with the image's paths, and has removed compiled programs from the image's files.
func (p *project) takeImage(image *dockerfile.Image, l layout) {
	for _, note := range image.Notes {
		p.imageNotef("%s", note)
	}
	for _, one := range p.programs() {
		maps.DeleteFunc(one.env, func(name, _ string) bool { return hostVariable.MatchString(name) })
		l.apply(one)
	}
	p.takePort(image)
	p.takeStop(image)
	p.takeVolume(image, l)
	p.takeFiles(image, l)
	p.takeService(image.Service, l)
	p.takeDirectories(l)
	if l.shipped == "" {
		p.noteMissingSettings()
	}
}

func (p *project) imageNotef(format string, args ...any) {
	p.notef("%s: %s", cmp.Or(p.Dockerfile, "the project's scripts"), fmt.Sprintf(format, args...))
}

// addStep adds the program for one of the commands that the container starts before its server.
func (p *project) addStep(image *dockerfile.Image, step program, c dockerfile.Command, all []dockerfile.Command) {
	// The node can decide only if the app itself creates the file, and at a path that we know.
	isAlone := len(only(all, func(other dockerfile.Command) bool { return other.Missing == c.Missing })) == 1
	isByApp := isAlone && dockerfile.Known(c.Missing) && !image.Has(c.Missing) && !passingPath.MatchString(c.Missing)
	switch {
	case c.Missing == "":
		p.notef("%s runs once for each release, and not at each start", c)
	case isByApp && step.layout.home != "/":
		step.unless = c.Missing
		p.notef("%s runs for a release while %s is missing; check what the script would do once that exists", c, c.Missing)
	default:
		step.onRequest = true
		p.notef("%s runs only if a file is missing; if the app needs it, run `%s` once", c, p.execLine(len(p.steps), step))
	}
	p.steps = append(p.steps, step)
}

// takePort sets PORT, which chooses among the servers of a program, and the health check.
func (p *project) takePort(image *dockerfile.Image) {
	port := portOf(image)
	if port != "" {
		p.server.env["PORT"] = cmp.Or(p.server.env["PORT"], port)
	}
	if len(image.Ports) > 1 {
		p.imageNotef("it exposes the ports %v; only the server on PORT, %s, gets requests", image.Ports, p.server.env["PORT"])
	}
	if image.CheckPath != "/" && (port == "" || image.CheckPort == port) { // each deploy tries the route itself
		p.check = image.CheckPath
	}
}

func (p *project) takeStop(image *dockerfile.Image) {
	var err error
	p.stopSignal, err = fact.ParseStopSignal(cmp.Or(image.StopSignal, "SIGTERM"))
	if err != nil {
		p.imageNotef("%s; the app gets SIGTERM", err)
	}
	if wanted := image.Service.StopTimeout; wanted != nil {
		p.stopTimeout = min(max(*wanted, fact.ShortestStop), fact.LongestStop)
		if *wanted > fact.LongestStop {
			p.imageNotef("stop_grace_period is %s, but a process can have at most %s to exit", *wanted, fact.LongestStop)
		}
	}
}

// portOf returns the port on which an image most likely serves HTTP, or "".
func portOf(image *dockerfile.Image) string {
	ports := image.Ports
	if port := image.Server.Env["PORT"]; port != "" || len(ports) == 0 {
		return port
	}
	usual := only(usualPorts, func(port int) bool { return slices.Contains(ports, port) })
	unprivileged := prefer(ports, func(port int) bool { return port > 1023 })
	likely := prefer(unprivileged, func(port int) bool { return port/1000 == 8 }) // by custom
	return strconv.Itoa(slices.Concat(usual, likely)[0])
}

// takeVolume keeps the volume / unless the program surely writes to the image's only one. A guest's
// home directory and executable have other paths than in the container.
func (p *project) takeVolume(image *dockerfile.Image, l layout) {
	volumes := only(image.Volumes, func(dir string) bool { return !isBelow("/tmp", dir) && dockerfile.Known(dir) })
	if len(volumes) != 1 || len(image.Server.Args) == 0 || l.shipped != "" ||
		slices.ContainsFunc(image.Service.Mounts, func(m compose.Mount) bool { return !m.ReadOnly && m.Target != volumes[0] }) {
		return
	}
	named := slices.ContainsFunc(p.values(), func(value string) bool { return strings.Contains(value, volumes[0]) })
	binary := path.Dir(image.Server.Args[0])
	if strings.HasPrefix(image.Server.Args[0], ".") {
		binary = path.Join(image.Server.Dir, binary)
	}
	moved := slices.ContainsFunc([]string{"/root", "/home", binary}, func(dir string) bool {
		return dir != "/" && isBelow(dir, volumes[0])
	})
	hasAll := !slices.ContainsFunc(p.steps, func(step program) bool {
		return step.unless != "" && !strings.HasPrefix(step.unless, volumes[0]+"/")
	})
	if hasAll && (named || !moved) {
		p.volume = volumes[0]
	}
}

func (p *project) takeFiles(image *dockerfile.Image, l layout) {
	var mounts, missing, edited []string
	for _, f := range image.Files {
		target := l.place(f.Path)
		below, isShipped := dockerfile.Below(path.Join("/", l.shipped), "/"+f.Source)
		if f.Edited && !unreadFile.MatchString(f.Path) && f.Source != "" {
			edited = appendNew(edited, f.Source)
		}
		if path.Base(f.Path) == ".env" && f.Source != "" && path.Base(f.Source) != ".env" {
			p.imageNotef("the program gets %s as its .env: replace example passwords with app-secrets", f.Source)
		}
		if f.IsLink {
			p.imageNotef("its link %s becomes a second copy of %s, so change both", f.Path, f.Source)
		}
		switch isBuilt := f.Built || p.buildsWithNode() && dockerfile.BuildOutput.MatchString(f.Source); {
		case unreadFile.MatchString(f.Path), (f.Source == "" || f.Made != "") && hostPath.MatchString(f.Path),
			f.Source != "" && (programPath.MatchString(f.Path) || p.hasOnlyUnread(f.Source)),
			l.shipped != "" && strings.Contains(f.Path+"/", "/node_modules/"), f.Source == "" && isBelow("/tmp", f.Path):
		case f.Text != "" && dockerfile.Known(f.Path) && p.mayRead(target):
			p.create(writtenDir+f.Path, f.Text)
			mounts = appendNew(mounts, writtenDir+f.Path+":"+target)
		case f.Made != "" && f.Source == "" && l.shipped == "" && p.hasReleased(image, f):
			mounts = appendNew(mounts, path.Base(f.Made)+":"+target)
			p.imageNotef("it gets %s from elsewhere, so the program gets the project's %s instead", f.Path, path.Base(f.Made))
		case f.Made != "" && (f.Source == "" || !isBuilt), !dockerfile.Known(f.Path),
			strings.Contains(f.Source, "*") && !p.standsForBuild(image, f):
			missing = appendNew(missing, strings.ReplaceAll(f.Path, dockerfile.Unknown, "…"))
		case f.Source == "":
			p.mkdir = append(p.mkdir, l.move(f.Path))
			if l.home == "/" || slices.Contains(image.Volumes, f.Path) { // the code may have either path
				p.mkdir = append(p.mkdir, f.Path, target)
			}
		case l.shipped != "" && (isShipped && target == path.Join(projectDir, below) || isBelow("/"+f.Source, "/"+l.shipped)):
		case l.shipped == "" && (f.Source == "." || p.has(f.Source+"/go.mod")):
			p.takeUsualFiles(f.Source, f.Path)
			p.imageNotef("it copies the whole project to %s; check that `files` has all that the program reads", f.Path)
		case target == "/":
			entries, _ := os.ReadDir(p.local(f.Source)) // a build may have yet to create it
			for _, entry := range entries {
				if name := path.Join(f.Source, entry.Name()); !p.hasOnlyUnread(name) {
					mounts = appendNew(mounts, name+":/"+entry.Name())
				}
			}
		case strings.Contains(f.Source, "*"):
			mounts = appendNew(mounts, path.Dir(f.Source)+":"+path.Dir(target))
		default:
			mounts = appendNew(mounts, f.Source+":"+target)
		}
	}
	if len(mounts) > fact.MaxMounts/2 {
		mounts = p.joinMounts(mounts)
	}
	if p.serverDir != "" { // the steps get the whole project
		p.serverFiles = appendNew(p.serverFiles, mounts...)
	} else {
		p.files = appendNew(p.files, mounts...)
	}
	if edited != nil {
		p.imageNotef("it edits its copy of %s, but the program gets the unedited file", someOf(edited))
	}
	if missing != nil {
		p.imageNotef("the project lacks %s; if the program reads these paths, create them, and add them to `files`", someOf(missing))
	}
}

// mayRead reports whether the server names a file or its directory, or has the file in its own.
// Hidden files are those of tools.
func (p *project) mayRead(file string) bool {
	dir := path.Dir(file)
	return !strings.Contains(file, "/.") && (dir == p.server.dir || p.server.dir != "/" && isBelow(p.server.dir, file) ||
		slices.ContainsFunc(p.values(), func(value string) bool {
			return strings.HasSuffix(value, file) || dir != "/" && strings.HasSuffix(strings.TrimSuffix(value, "/"), dir)
		}))
}

// standsForBuild reports whether a whole build can be mounted in place of a pattern for its files.
func (p *project) standsForBuild(image *dockerfile.Image, f dockerfile.File) bool {
	build := path.Dir(f.Source)
	return dockerfile.BuildOutput.MatchString(build) && !strings.Contains(build, "*") && (!p.has(build) || p.isUntracked(build)) &&
		!slices.ContainsFunc(image.Files, func(other dockerfile.File) bool {
			return other.Source != "" && isBelow(other.Path, path.Dir(f.Path))
		})
}

// hasReleased reports whether the project has the directory that an image takes from a download,
// which is usually the archive of a release.
func (p *project) hasReleased(image *dockerfile.Image, f dockerfile.File) bool {
	name := path.Base(f.Made)
	return slices.Contains(slices.Concat(usualSettings, readDirectories), name) && p.isDir(name) &&
		p.resolve(name) == name && !p.isUntracked(name) && !projectfiles.DockerEmpties(p.dir, name) &&
		!slices.ContainsFunc(image.Files, func(other dockerfile.File) bool { return other.Source == name })
}

// joinMounts replaces the mounts of all files in a directory by one of the directory, because their
// number is limited. Go's source doesn't count.
func (p *project) joinMounts(mounts []string) (joined []string) {
	for _, mount := range mounts {
		source, target, _ := strings.Cut(mount, ":")
		from, to := path.Dir(source), path.Dir(target)
		entries, _ := os.ReadDir(p.local(from)) // a build may have yet to create it
		entries = only(entries, func(e fs.DirEntry) bool { return !goFile.MatchString(e.Name()) })
		isLeftOut := func(e fs.DirEntry) bool {
			return !slices.Contains(mounts, path.Join(from, e.Name())+":"+path.Join(to, e.Name()))
		}
		if len(entries) > 2 && to != "/" && path.Base(source) == path.Base(target) && p.has(source) &&
			!slices.ContainsFunc(entries, isLeftOut) {
			mount = from + ":" + to
		}
		joined = appendNew(joined, mount)
	}
	return joined
}

// takeDirectories adds the directories that the server expects to those of the image, and removes
// those that exist anyway.
func (p *project) takeDirectories(l layout) {
	for _, value := range p.values() {
		if m := mountPoint.FindStringSubmatch(value); m != nil && p.Dockerfile != "" {
			p.mkdir = append(p.mkdir, m[1])
		}
	}
	p.mkdir = slices.DeleteFunc(append(p.mkdir, p.server.dir), func(dir string) bool {
		source, isShipped := dockerfile.Below(projectDir, dir)
		return isBelow(dir, cmp.Or(p.volume, "/")) || l.shipped != "" && isShipped && p.ships(path.Join(l.shipped, source)) ||
			slices.ContainsFunc(slices.Concat(p.files, p.serverFiles), func(mount string) bool {
				return strings.Contains(mount+"/", ":"+dir+"/")
			})
	})
}

// hasOnlyUnread reports whether a path is or has files, but none that a program would read.
func (p *project) hasOnlyUnread(name string) bool {
	return !p.holds(name, func(file string) bool { return !unreadFile.MatchString(file) }) && p.holds(name, unreadFile.MatchString)
}

// takeUsualFiles stands in for a copy of a whole directory, which may have secrets and local data.
func (p *project) takeUsualFiles(dir, target string) {
	root := os.DirFS(p.local(dir))
	for _, pattern := range slices.Concat(usualSettings, readDirectories, nestedDirectories) {
		names, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, name := range names {
			if !hasOnlyGo(root, name) {
				p.files = append(p.files, path.Join(dir, name)+":"+path.Join(target, name))
			}
		}
	}
	for _, b := range only(p.builds, func(b buildLine) bool { return b.installs && isBelow("/"+dir, "/"+b.dir) }) {
		outputs := only(p.outputsOf(b.dir), func(name string) bool { return filepath.IsLocal(name) && isBelow("/"+dir, "/"+name) })
		if at := slices.IndexFunc(outputs, dockerfile.BuildOutput.MatchString); at >= 0 && !overlaps(p.embeds, outputs[at]) {
			below, _ := dockerfile.Below(path.Join("/", dir), "/"+outputs[at])
			p.files = appendNew(p.files, outputs[at]+":"+path.Join(target, below))
		}
	}
}

// noteMissingSettings names the configuration files that users of the image mount themselves.
func (p *project) noteMissingSettings() {
	for _, value := range p.values() {
		name := value[strings.LastIndex(value, "=")+1:]
		if !settingsFile.MatchString(name) {
			continue
		}
		if !path.IsAbs(name) {
			name = path.Join(p.server.dir, name)
		}
		isCreated := slices.ContainsFunc(p.steps, func(step program) bool { return step.unless == name })
		if !isCreated && !slices.ContainsFunc(p.files, func(mount string) bool {
			source, target, _ := strings.Cut(mount, ":")
			rest, ok := dockerfile.Below(target, name)
			return ok && (p.has(path.Join(source, rest)) || p.created[source] != "")
		}) {
			p.imageNotef("it names %s; unless the program creates that file, add \"FILE:%[1]s\" to `files`", name)
		}
	}
}

// values returns the server's directory, its arguments, and the values of its variables.
func (p *project) values() []string {
	return slices.Concat([]string{p.server.dir}, p.server.args, slices.Sorted(maps.Values(p.server.env)))
}

// checkMounts removes repeated directories, and names the limit if the guest has too many mounts.
func (p *project) checkMounts() {
	p.mkdir = slices.Compact(slices.Sorted(slices.Values(p.mkdir)))
	most := fact.MaxMounts - min(1, len(p.mkdir))
	if p.deployed != "" {
		most -= 4 // the project and its packages, each with translations
	}
	if len(p.files)+len(p.serverFiles) > most {
		p.notef("`files` can have at most %d entries: put some of the files into one directory, "+
			"and move uploads and env files out of the listed directories", most)
	}
}

func isBelow(dir, name string) bool {
	_, ok := dockerfile.Below(path.Clean(dir), path.Clean(name))
	return ok
}
