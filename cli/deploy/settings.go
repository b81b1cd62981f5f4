package deploy

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A component of an app file is read like a command line of run. So a new flag in spec.Flags is
// also a setting of app files, and part of their schema.

// flagMention matches the name of a flag in a text.
var flagMention = regexp.MustCompile(`(^|[\s(])--([a-z][a-z-]*)`)

// Settings returns the keys that a component may have.
func Settings() []appfile.Setting {
	all := []appfile.Setting{
		{
			Name: "module",
			Help: "a .wasm file, a .js or .ts file, a directory with a Go program, an OCI image, or the hash of a module in the cluster",
		},
		{Name: "args", Kind: appfile.Arguments, Help: "arguments for the guest"},
		{
			Name: "app-secrets", Kind: appfile.List,
			Help: "variables that the guest needs from the secrets APP.VARIABLE; deploy --env-file stores their values",
		},
		{Name: "omit-env", Kind: appfile.List, Help: "variables of env files that the guest runs without, on purpose"},
		{Name: "build", Kind: appfile.Script, Help: "a shell command that builds the component; deploy and dev run it after a change"},
		{Name: "build-tags", Kind: appfile.List, Help: "build tags for a Go program, in addition to those of GOFLAGS"},
		{Name: "build-variables", Kind: appfile.List, Help: "variables of a Go program, as PACKAGE.NAME=VALUE for -ldflags -X"},
		{Name: "mkdir", Kind: appfile.List, Help: "absolute paths of directories that exist when the guest starts"},
		{Name: "watch", Kind: appfile.List, Help: "files and directories whose changes make deploy and dev run build; by default, all"},
		{
			Name: "release-step", Read: flags.Boolean,
			Help: "run the module to its end once for each release, after the migrations and before anything is replaced",
		},
		{Name: "unless-exists", Help: "skip a release step if its volume has this absolute path"},
	}
	for _, f := range spec.Flags() {
		if f.Names()[0] != "name" {
			all = append(all, settingOf(f))
		}
	}
	return all
}

func settingOf(f cli.Flag) appfile.Setting {
	clauses := slices.DeleteFunc(strings.Split(f.(cli.DocGenerationFlag).GetUsage(), "; "), func(clause string) bool {
		return strings.HasPrefix(clause, "repeatable") || strings.Contains(clause, "@FILE")
	})
	s := appfile.Setting{
		Name: f.Names()[0], Help: asSettings(strings.ReplaceAll(strings.Join(clauses, "; "), "`", "")),
		Choices: flags.Choices[f.Names()[0]],
		Read:    func(word string) (string, error) { return flags.Readable(f, word) },
	}
	switch _, several := f.(*cli.StringSliceFlag); {
	case !several:
	case !strings.Contains(flags.ValueName(f), "="):
		s.Kind = appfile.List
	case strings.HasSuffix(flags.ValueName(f), "...]"):
		s.Kind = appfile.PairLists
	default:
		s.Kind = appfile.Pairs
	}
	return s
}

// asSettings removes the dashes from the flags in a text that are settings of components.
func asSettings(text string) string {
	text = strings.ReplaceAll(text, "such as --http /", "such as http: /")
	return flagMention.ReplaceAllStringFunc(text, func(mention string) string {
		if before, name, _ := strings.Cut(mention, "--"); flags.Find(spec.Flags(), name) != nil {
			return before + name
		}
		return mention
	})
}

// appComponent is a component of an app file, whose module and files have not been read yet.
type appComponent struct {
	appfile.Component

	request *spec.Request
	count   uint32
}

func (c appComponent) message() *pb.Component {
	stated := c.request.Spec.GetMemoryLimitBytes() != 0 && !c.Get("memory").Default
	return &pb.Component{Name: c.Name, Spec: c.request.Spec, Count: c.count, MemoryStated: &stated}
}

// component converts and checks the settings of a component. Remarks about them go to notes.
func (a *Source) component(from appfile.Component, notes io.Writer) (c appComponent, err error) {
	flags, err := a.flagsOf(from, notes)
	if err != nil {
		return c, err
	}
	words := slices.Clone(from.Get("module").Words)
	switch args, static := from.Get("args").Words, from.Text("static") != ""; {
	case static && len(words)+len(args) > 0:
		return c, errors.New("--static serves files without a module and args; to give files to a guest, use --files")
	case from.Text("redirect") != "" && len(words)+len(args) > 0:
		return c, errors.New("--redirect answers all requests itself, without a module and args")
	case static, from.Text("redirect") != "":
	case len(words) == 0:
		return c, errors.New("add `module: FILE`, or `static: DIR` to serve files")
	default:
		if !strings.HasPrefix(words[0], upload.HashPrefix) {
			words[0] = a.fileOrImage(words[0])
		}
		words = slices.Concat(words, []string{"--"}, args)
	}
	count := flags.Int("count")
	if count < 0 || count > fact.MaxCount {
		return c, fmt.Errorf("--count %d: must be between 0 and %d", count, fact.MaxCount)
	}
	req, err := spec.Read(flags, "deploy", words)
	if err != nil {
		return c, err
	}
	a.markBuilds(req)
	if err := addForGuest(from, req); err != nil {
		return c, err
	}
	req.Timeless = true // another checkout of the same files changes nothing
	req.Spec.Name = fact.ComponentName(a.App, from.Name)
	if req.Private = a.Private; req.Module != "" || req.Static != "" {
		req.Spec.ModuleHash = upload.HashPrefix + strings.Repeat("0", 64) // until the module is read
	}
	if file := strings.TrimSpace(from.Text("unless-exists")); file != "" {
		req.Spec.UnlessExists = path.Clean(file)
	}
	if req.Spec.ReleaseStep = from.Text("release-step") == "true"; req.Spec.GetReleaseStep() {
		req.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
		if flags.IsSet("restart") && flags.String("restart") != "never" || req.Spec.GetSchedule() != "" ||
			len(req.Spec.GetHttp()) > 0 {
			return c, errors.New("a release step runs once to its end, so it has no --http, --schedule or --restart")
		}
	}
	if err := spec.ChooseVolume(flags, req.Spec); err != nil {
		return c, err
	}
	whole := fact.WithDefaults(req.Spec)
	if fact.RunsObjects(whole) && from.Text("count") == "" {
		count = usualVoters
	}
	return appComponent{from, req, uint32(count)}, fact.ValidateSpec(whole)
}

// addForGuest checks the settings for guests that are no flags, and adds the directories of mkdir.
func addForGuest(from appfile.Component, req *spec.Request) error {
	for _, setting := range []string{"build-tags", "build-variables"} {
		if len(from.Get(setting).Words) > 0 && !gobuild.Is(req.Module) {
			return errors.New(setting + " needs the directory of a Go program as the module")
		}
	}
	empty := spec.Directory{Path: "/"}
	for _, dir := range from.Get("mkdir").Words {
		switch {
		case req.Module == "":
			return errors.New("mkdir creates directories for a guest, so it needs a module")
		case !path.IsAbs(dir):
			return fmt.Errorf("mkdir %q: must be an absolute path, such as /data", dir)
		}
		empty.Empty = append(empty.Empty, path.Clean(dir))
	}
	if empty.Empty != nil {
		req.Directories = slices.Insert(req.Directories, 0, empty)
	}
	return nil
}

// flagsOf returns the settings of a component as flags. Unlike a command line, they don't depend on
// the working directory or on variables such as WASMATRIX_MEMORY.
func (a *Source) flagsOf(c appfile.Component, notes io.Writer) (*cli.Context, error) {
	set := flag.NewFlagSet(c.Name, flag.ContinueOnError)
	for _, f := range spec.Flags() {
		name := f.Names()[0]
		words := slices.Clone(c.Get(name).Words)
		for n, word := range words {
			if strings.HasPrefix(flags.ValueName(f), "DIR") {
				words[n] = a.Local(word)
			}
			if key, value, _ := strings.Cut(word, "="); name == "env" && strings.HasPrefix(value, "@") {
				words[n] = key + "=@" + value // it is text, not the name of a file
			}
		}
		text := strings.Join(words, "")
		switch f := f.(type) {
		case *cli.GenericFlag:
			set.Var(f.Value, name, "")
		case *cli.BoolFlag:
			set.Bool(name, f.Value, "")
		case *cli.StringFlag:
			set.String(name, f.Value, "")
		case *cli.StringSliceFlag:
			set.Var(cli.NewStringSlice(), name, "")
			text = cli.NewStringSlice(words...).Serialize() // keeps commas and spaces
		}
		if len(words) == 0 {
			continue
		}
		if err := set.Set(name, text); err != nil {
			return nil, fmt.Errorf("--%s: %w", name, err)
		}
	}
	return cli.NewContext(&cli.App{ErrWriter: notes}, set, nil), nil
}

// placeOf returns the place of the first setting that a text names, and reports whether it names
// one.
func placeOf(c appfile.Component, text string) (appfile.Place, bool) {
	for _, mention := range flagMention.FindAllStringSubmatch(text, -1) {
		if v := c.Get(mention[2]); v.Words != nil {
			return v.Place, true
		}
	}
	return c.Place, false
}

// Local returns where a path of the app file is.
func (a *Source) Local(path string) string {
	if a.dir == "." || filepath.IsAbs(path) {
		return path
	}
	return a.dir + string(filepath.Separator) + path // Join would also change the guest's part of DIR:/PATH
}

// blame returns the error of a component with the place of the setting that causes it. That is the
// first one that the error names, or else one without which the error is another.
func (a *Source) blame(c appfile.Component, err error) appfile.Problem {
	place, named := placeOf(c, err.Error())
	problem := appfile.Problem{Place: place, Message: fmt.Sprintf("component %s: %s", c.Name, asSettings(err.Error()))}
	if named {
		return problem
	}
	for n, v := range c.Values {
		without := c
		without.Values = slices.Delete(slices.Clone(c.Values), n, n+1)
		switch _, other := a.component(without, io.Discard); {
		case other == nil:
			problem.Place = v.Place
			return problem
		case other.Error() != err.Error() && v.Setting != "module":
			problem.Place = v.Place
		}
	}
	return problem
}
