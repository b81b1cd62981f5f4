package dockerfile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// Image describes the last stage of a Dockerfile, with the defaults of its arguments.
type Image struct {
	// Program is what the container runs in the end, after wrappers and scripts. It is "" if there is
	// no command, or a script can't be followed. Args are then the script's arguments.
	Program string
	Args    []string
	Env     map[string]string
	Workdir string
	Files   []File
	Volumes []string
	Ports   []int // for TCP
	// Steps are the commands that build it, also those of the stages that it copies from.
	Steps []Step
	// Notes say what the other fields lack.
	Notes []string
}

// Step is a command of a RUN instruction. Its words may not be [Known].
type Step struct {
	Args []string
	Env  map[string]string

	dir  string
	tree *tree
}

// Source returns the path in the project for a path in the step's arguments, or "".
func (s Step) Source(name string) string { return s.tree.source(absolute(s.dir, name)) }

// stage holds the state of a build from one FROM to the next.
type stage struct {
	tree

	args, env       variables
	workdir         string
	entrypoint, cmd []string
	ownCmd          bool // cmd isn't inherited
	volumes         []string
	ports           []int
	steps           []Step
	needs           []*stage
	notes           []string
}

type reader struct {
	*stage // the current one

	context *tree
	global  *stage            // has the arguments before the first FROM
	stages  map[string]*stage // by name and by number
	count   int
}

// Read reads the Dockerfile with a name in a project. It looks for the sources of COPY in the
// project's top directory, and then beside the Dockerfile.
func Read(project fs.FS, name string) (*Image, error) {
	text, err := readText(project, name)
	if err != nil {
		return nil, err
	}
	instructions, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	global := &stage{args: variables{"TARGETPLATFORM": "linux/amd64", "TARGETOS": "linux", "TARGETARCH": "amd64"}}
	r := &reader{stage: global, global: global, stages: map[string]*stage{}}
	r.context = &tree{project, []File{{Path: "/", Source: ".", IsDir: true}}}
	for _, i := range instructions {
		if err := r.follow(i, path.Dir(name)); err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, i.line, err)
		}
	}
	if r.stage == global {
		return nil, fmt.Errorf("%s has no FROM", name)
	}
	return r.image(), nil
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
			if name, value, ok := strings.Cut(w, "="); ok {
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
		r.copyFiles(i, words, home)
	case "RUN":
		r.run(i, vars)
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
	case "LABEL", "MAINTAINER", "USER", "SHELL", "STOPSIGNAL", "HEALTHCHECK":
	default:
		r.notef("line %d: %.40q is ignored", i.line, i.keyword)
	}
	if len(r.files) > maxFiles {
		return errors.New("too many files are copied one by one")
	}
	return nil
}

func (r *reader) begin(words []string) {
	s := &stage{tree: tree{project: r.context.project}, args: variables{}, env: variables{}, workdir: "/"}
	if base := r.stages[strings.ToLower(words[0])]; base != nil {
		s.files, s.volumes, s.ports = slices.Clone(base.files), slices.Clone(base.volumes), slices.Clone(base.ports)
		s.args, s.env, s.needs = maps.Clone(base.args), maps.Clone(base.env), []*stage{base}
		s.workdir, s.entrypoint, s.cmd = base.workdir, base.entrypoint, base.cmd
	} else if name, _, _ := strings.Cut(path.Base(words[0]), ":"); name == "golang" {
		s.workdir, s.args["GOPATH"] = "/go", "/go"
	}
	if len(words) == 3 {
		r.stages[strings.ToLower(words[2])] = s
	}
	r.stage, r.stages[strconv.Itoa(r.count)] = s, s
	r.count++
}

func (r *reader) copyFiles(i instruction, words []string, home string) {
	from := r.context
	if name, ok := i.flags["from"]; ok {
		from = &tree{}
		if s := r.stages[strings.ToLower(r.global.args.substitute(name))]; s != nil {
			from, r.needs = &s.tree, append(r.needs, s)
		}
	}
	last := words[len(words)-1]
	for _, source := range words[:len(words)-1] {
		beside := path.Join("/", home, source)
		if from == r.context && from.at(absolute("/", source)) == nil && from.at(beside) != nil {
			source = beside
		}
		for _, name := range from.glob(absolute("/", source)) {
			target := absolute(r.workdir, last)
			if _, parents := i.flags["parents"]; parents {
				target = path.Join(target, name)
			} else if !from.isDir(name) && (strings.HasSuffix(last, "/") || r.isDir(target)) {
				target = path.Join(target, path.Base(name))
			}
			if i.keyword == "ADD" && (strings.Contains(path.Base(name), ".tar") || path.Ext(name) == ".tgz") {
				r.notef("line %d: %s isn't unpacked", i.line, source)
			} else {
				r.place(from, name, target)
			}
		}
	}
}

func (s *stage) run(i instruction, vars variables) {
	calls := []call{{args: i.command(), dir: s.workdir, env: vars}}
	if script, params, ok := inlineScript(calls[0].args); ok {
		var err error
		if calls, err = callsOf(script, calls[0], params); err != nil {
			s.notef("line %d: RUN is ignored: %s", i.line, err)
		}
	}
	for _, c := range calls {
		c = unwrap(c)
		s.apply(c)
		s.steps = append(s.steps, Step{Args: c.args, Env: c.env, dir: c.dir, tree: &s.tree})
	}
}

func (s *stage) notef(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (s *stage) image() *Image {
	image := &Image{Volumes: slices.Compact(slices.Sorted(slices.Values(s.volumes))), Ports: s.ports}
	s.start(image)
	image.Files = s.files
	for all, n := []*stage{s}, 0; n < len(all); n++ {
		image.Steps, image.Notes = slices.Concat(all[n].steps, image.Steps), slices.Concat(all[n].notes, image.Notes)
		for _, other := range all[n].needs {
			if !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return image
}
