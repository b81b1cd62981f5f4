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

	"github.com/wasmatrix/wasmatrix/builder/compose"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// maxSteps limits the commands of a stage.
const maxSteps = 1024

// Image describes the stage of a Dockerfile that is for production, with the defaults of its
// arguments and the settings of a Compose file.
type Image struct {
	tree

	// Name is the path of the Dockerfile, and Context that of the sources of COPY.
	Name, Context string
	// Server is what the container runs in the end, after wrappers and scripts. It has no Args if
	// there is no command, or a script can't be followed. Given are then the script's arguments.
	Server Command
	Given  []string
	// HasCommand says that there is more than an entrypoint, to which users might add arguments.
	HasCommand bool
	// Before are the other programs that the container starts.
	Before  []Command
	Volumes []string
	Ports   []int // for TCP
	// CheckPort and CheckPath describe the request of the health check, if there is one.
	CheckPort, CheckPath string
	// StopSignal is "" unless the Dockerfile or the service names one.
	StopSignal string
	// Steps are the commands that build it, also those of the stages that it copies from.
	Steps []Step
	// Service is empty without a Compose file.
	Service compose.Service
	// Notes say what the other fields lack.
	Notes []string

	hasZoneOfHost bool
}

// stage holds the state of a build from one FROM to the next.
type stage struct {
	tree

	name                   string
	base                   *stage // nil if it extends an image
	args, env              variables
	workdir, stopSignal    string
	entrypoint, cmd, check []string
	ownCmd                 bool // cmd isn't inherited
	unprivileged           bool
	hasDash                bool // as its shell
	volumes                []string
	tools                  []Tool
	ports                  []int
	steps                  []Step
	needs                  []*stage
	notes                  []string
}

type reader struct {
	*stage // the current one

	context *tree
	service compose.Service
	global  *stage // has the arguments before the first FROM
	stages  []*stage
}

var (
	forProduction = regexp.MustCompile(`^(prod|production|release|runner|runtime|final|app|web|server)$`)
	// ForTools matches the names of files and stages for other programs than the server.
	ForTools = regexp.MustCompile(`(?i)(^|[/._-])(cli|workers?|mcp|cron|migrat\w+|tools?)($|[/._-])`)
)

// Assume returns the image for a project without a Dockerfile. It has the whole project in a
// directory, in which a command has run.
func Assume(project fs.FS, dir string, build ...string) *Image {
	s := &stage{workdir: dir, env: variables{}}
	s.tree = tree{project: project, Files: []File{{Path: dir, Source: ".", IsDir: true}}, built: true}
	if len(build) > 0 {
		_ = s.run(build, nil) // the steps so far are all that we can learn
	}
	return &Image{tree: s.tree, Server: Command{Dir: dir, Env: s.env}, Steps: s.steps}
}

// Read reads the Dockerfile with a name in a project. The service may be empty.
func Read(project fs.FS, name string, service compose.Service) (*Image, error) {
	text, err := readText(project, name)
	if err != nil {
		return nil, err
	}
	instructions, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	global := &stage{args: variables{
		"TARGETPLATFORM": "linux/amd64", "BUILDPLATFORM": "linux/amd64", "TARGETOS": "linux", "TARGETARCH": "amd64",
	}}
	r := &reader{stage: global, global: global, service: service}
	context := cmp.Or(service.Context, contextOf(project, path.Dir(name), instructions))
	r.context = &tree{project: project, Files: []File{{Path: "/", Source: context, IsDir: true}}}
	for _, i := range instructions {
		if err := r.follow(i, path.Dir(name)); err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, i.line, err)
		}
	}
	if r.stage == global {
		return nil, fmt.Errorf("%s has no FROM", name)
	}
	return r.image(name), nil
}

// contextOf returns the directory for the sources of COPY. It is the Dockerfile's own if that has a
// package or a module, and nothing is copied that only the top of the project has.
func contextOf(project fs.FS, home string, instructions []instruction) string {
	has := func(dir, pattern string) bool {
		names, _ := fs.Glob(project, path.Join(dir, pattern)) // an invalid pattern matches nothing
		return len(names) > 0
	}
	for _, i := range instructions {
		words, _ := i.list()
		if i.keyword != "COPY" && i.keyword != "ADD" || i.flags["from"] != "" || len(words) == 0 {
			continue
		}
		if slices.ContainsFunc(words[:len(words)-1], func(source string) bool { return has(".", source) && !has(home, source) }) {
			return "."
		}
	}
	if has(home, "package.json") || has(home, "go.mod") {
		return home
	}
	return "."
}

func readText(project fs.FS, name string) (string, error) {
	if info, err := fs.Stat(project, name); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", name)
	}
	file, err := project.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := textfile.ReadAll(file)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n"), nil
}

// follow applies an instruction of a Dockerfile in the directory home.
func (r *reader) follow(i instruction, home string) error {
	if r.stage == r.global && i.keyword != "FROM" && i.keyword != "ARG" {
		return fmt.Errorf("%.40q comes before FROM", i.keyword)
	}
	vars := maps.Clone(r.args)
	if maps.Copy(vars, r.env); i.keyword == "FROM" {
		vars = r.global.args
	}
	words, _ := i.list()
	for n, w := range words {
		words[n] = vars.substitute(w)
	}
	if len(words) == 0 && i.keyword != "CMD" && i.keyword != "ENTRYPOINT" {
		return fmt.Errorf("%.40q has no arguments", i.keyword)
	}
	switch i.keyword {
	case "FROM":
		r.begin(words)
	case "ARG":
		for _, w := range words {
			name, value, ok := strings.Cut(w, "=")
			if given, isGiven := r.service.Args[name]; isGiven && Known(given) {
				r.args[name] = given
			} else if ok {
				r.args[name] = value
			} else if value, ok := r.global.args[name]; ok {
				r.args[name] = value
			}
		}
	case "ENV":
		if name, value := cutWord(i.text); !strings.Contains(name, "=") {
			words = []string{name + "=" + vars.substitute(value)}
		}
		for _, w := range words {
			name, value, ok := strings.Cut(w, "=")
			if !ok || name == "" {
				return fmt.Errorf("ENV %.40q: must be NAME=VALUE", w)
			}
			r.env[name] = value
		}
	case "WORKDIR":
		r.workdir = absolute(r.workdir, vars.substitute(i.text))
		r.mkdir(r.workdir)
	case "COPY", "ADD":
		before := slices.Clone(r.Files)
		if text, ok := i.document(); ok && !r.isDir(absolute(r.workdir, words[len(words)-1])) {
			r.writeText(absolute(r.workdir, words[len(words)-1]), text)
			break
		}
		r.copyFiles(i.keyword, i.flags, words, home)
		r.exclude(before, i.without, vars)
	case "RUN":
		r.runInstruction(i, vars, home)
	case "VOLUME":
		for _, w := range words {
			r.volumes = append(r.volumes, absolute("/", w))
		}
	case "EXPOSE":
		for w := range strings.FieldsSeq(strings.ToLower(strings.Join(words, " "))) {
			if port, err := strconv.Atoi(strings.TrimSuffix(w, "/tcp")); err == nil {
				r.ports = append(r.ports, port)
			}
		}
	case "CMD":
		r.cmd, r.ownCmd = i.command(), true
	case "ENTRYPOINT":
		if r.entrypoint = i.command(); !r.ownCmd {
			r.cmd = nil
		}
	case "HEALTHCHECK":
		if _, i.text = cutWord(i.text); i.text != "" {
			r.check = i.command()
		} else {
			r.check = nil
		}
	case "USER":
		user, _, _ := strings.Cut(words[0], ":")
		r.unprivileged = user != "root" && user != "0"
	case "STOPSIGNAL":
		r.stopSignal = words[0]
	case "SHELL":
		r.hasDash = r.hasDash && path.Base(words[0]) != "bash"
		if !slices.Contains([]string{"sh", "ash", "dash", "bash"}, path.Base(words[0])) {
			r.notef("line %d: the commands after SHELL are read as those of bash, not of %.40q", i.line, words[0])
		}
	case "LABEL", "MAINTAINER":
	default:
		r.notef("line %d: %.40q is ignored", i.line, i.keyword)
	}
	if len(r.Files) > maxFiles || len(r.steps) > maxSteps {
		return errors.New("the stage has too many files or commands")
	}
	return nil
}

func (r *reader) begin(words []string) {
	s := &stage{tree: tree{project: r.context.project}, args: variables{}, env: variables{}, workdir: "/"}
	s.hasDash = debianImage.MatchString(words[0]) && !strings.Contains(words[0], "alpine")
	if base := r.find(words[0]); base != nil {
		*s = *base
		s.tree, s.volumes, s.ports = base.clone(), slices.Clone(base.volumes), slices.Clone(base.ports)
		s.args, s.env, s.base, s.needs = maps.Clone(base.args), maps.Clone(base.env), base, []*stage{base}
		s.name, s.ownCmd, s.steps, s.notes = "", false, nil, nil
	} else if name, _, _ := strings.Cut(path.Base(words[0]), ":"); name == "golang" {
		s.workdir, s.args["GOPATH"] = "/go", "/go"
	}
	if len(words) == 3 {
		s.name = strings.ToLower(words[2])
	}
	r.stage, r.stages = s, append(r.stages, s)
}

// find returns the stage with a name or a number, or nil.
func (r *reader) find(name string) *stage {
	for n, s := range slices.Backward(r.stages) {
		if name != "" && strings.EqualFold(s.name, name) || name == strconv.Itoa(n) {
			return s
		}
	}
	return nil
}

func (r *reader) copyFiles(keyword string, flags map[string]string, words []string, home string) {
	from := r.context
	if name, ok := flags["from"]; ok {
		from = &tree{}
		if s := r.find(r.global.args.substitute(name)); s != nil {
			from, r.needs = &s.tree, append(r.needs, s)
		}
	}
	last := words[len(words)-1]
	for _, source := range words[:len(words)-1] {
		isRemote := strings.Contains(source, "://") || strings.HasPrefix(source, "<<")
		beside := path.Join("/", home, source)
		if from == r.context && from.at(absolute("/", source)) == nil && from.at(from.glob(beside)[0]) != nil {
			source = beside
		}
		source, isContent := strings.CutSuffix(source, "/*")
		for _, name := range from.glob(absolute("/", source)) {
			target := absolute(r.workdir, last)
			info, exists := from.info(name)
			isDir := isContent || info.IsDir() || !exists && !strings.Contains(path.Base(name)[1:], ".") &&
				(from.built || strings.HasSuffix(source, "/") || BuildOutput.MatchString(name))
			if _, parents := flags["parents"]; parents {
				target = path.Join(target, name)
			} else if !isDir && (strings.HasSuffix(last, "/") || r.isDir(target)) {
				target = path.Join(target, path.Base(name))
			}
			switch {
			case keyword == "ADD" && (strings.Contains(path.Base(name), ".tar") || path.Ext(name) == ".tgz"):
				r.notef("%s isn't unpacked", source)
			case !exists && strings.ContainsAny(name, "*?["): // an optional file
			case from == r.context && !exists && !isRemote && Known(name): // the image expects an earlier build
				r.add(File{Path: target, Source: from.Locate(name), Made: name})
			default:
				r.place(from, name, target)
			}
		}
	}
}

func (r *reader) runInstruction(i instruction, vars variables, home string) {
	before := slices.Clone(r.Files)
	for _, mount := range i.mounts {
		options := map[string]string{"type": "bind"}
		for option := range strings.SplitSeq(vars.substitute(mount), ",") {
			name, value, _ := strings.Cut(option, "=")
			options[name] = value
		}
		if options["type"] == "bind" {
			source, target := cmp.Or(options["source"], options["src"], "."), cmp.Or(options["target"], options["dst"])
			r.copyFiles("COPY", options, []string{source, target}, home)
		}
	}
	mounted := slices.DeleteFunc(slices.Clone(r.Files), func(f File) bool { return slices.Contains(before, f) })
	if err := r.run(i.command(), vars); err != nil {
		r.notef("line %d: can't follow RUN to its end, because %s", i.line, err)
	}
	r.Files = slices.DeleteFunc(r.Files, func(f File) bool { return slices.Contains(mounted, f) })
}

func (s *stage) run(args []string, vars variables) error {
	if len(args) == 0 {
		return nil
	}
	sh := &shell{tree: &s.tree, step: s.addStep, spelling: spelling{isDash: s.hasDash && args[0] == "/bin/sh"}}
	return sh.evaluate(Command{Args: args, Dir: s.workdir, Env: vars, unprivileged: s.unprivileged})
}

func (s *stage) notef(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (i *Image) notef(format string, args ...any) {
	i.Notes = append(i.Notes, fmt.Sprintf(format, args...))
}

// target returns the last stage, unless that one starts no server for production and another does.
func (r *reader) target() *stage {
	if s := r.find(r.service.Target); s != nil {
		return s
	}
	serving := slices.DeleteFunc(slices.Clone(r.stages), func(s *stage) bool {
		return len(s.entrypoint)+len(s.cmd) == 0 || compose.NotForProduction.MatchString(s.name) || ForTools.MatchString(s.name)
	})
	if len(serving) == 0 || r.name == "" {
		return r.stage
	}
	chosen := serving[len(serving)-1]
	at := slices.IndexFunc(serving, func(s *stage) bool { return forProduction.MatchString(s.name) })
	if at >= 0 && chosen != r.stage {
		chosen = serving[at]
	}
	for _, s := range serving {
		if s.name != "" && s.ownCmd && !slices.Equal(s.cmd, chosen.cmd) && !slices.Contains(chosen.needs, s) {
			chosen.notef("init reads the stage %s; for another one, such as %s, set `target` in a Compose file", chosen.name, s.name)
			break
		}
	}
	return chosen
}

func (r *reader) image(name string) *Image {
	s := r.target()
	image := &Image{tree: s.tree, Name: name, Volumes: slices.Compact(slices.Sorted(slices.Values(s.volumes))), Service: r.service}
	needed, final := map[*stage]bool{s: true}, map[*stage]bool{s: true}
	for _, one := range slices.Backward(r.stages) {
		if !needed[one] {
			continue
		}
		final[one.base] = final[one.base] || final[one]
		for n := range one.steps {
			one.steps[n].Final = final[one]
		}
		image.Steps, image.Notes = slices.Concat(one.steps, image.Steps), slices.Concat(one.notes, image.Notes)
		for _, other := range one.needs {
			needed[other] = true
		}
	}
	image.Context, image.StopSignal = r.context.Files[0].Source, cmp.Or(r.service.StopSignal, s.stopSignal)
	image.applyService(s)
	for _, port := range s.ports {
		if !slices.Contains(image.Ports, port) {
			image.Ports = append(image.Ports, port)
		}
	}
	for _, dir := range image.Volumes {
		image.mkdir(dir)
	}
	c := Command{Args: slices.Concat(s.entrypoint, s.cmd), Dir: s.workdir, Env: s.env, unprivileged: s.unprivileged}
	image.HasCommand = len(s.cmd) > 0
	image.start(c, s.cmd)
	image.setZone()
	if c.Args = s.check; len(c.Args) > 0 {
		image.check(c)
	}
	return image
}
