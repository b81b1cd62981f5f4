package spin

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// count is the number of instances of a component with routes.
	count = "3"
	// memory is more than our default, because Spin has no limit and its JavaScript and Python guests
	// are large.
	memory = "256MiB" // [fact.TranslatedMemory]
	// maxSettings ends the translation of an app that is far too large for the cluster, in bytes.
	maxSettings     = 2 * fact.MaxAppBytes
	tooManySettings = "the settings of all components may have %d KiB together; put long values into files"
)

// Options describe how to read an app, as for app files. Lookup gets the names of variables as the
// app spells them, such as api_key.
type Options = appfile.Options

// Translation is a Spin app as an app file, and what such a file can't say.
type Translation struct {
	File *appfile.File
	// Origins has Spin's component for each one of File, by name. The caller must download a source
	// with a URL, add the files, and run the commands of the build.
	Origins map[string]Component
	Secrets []Secret
	Notes   []appfile.Problem // about what the user may not expect
}

type translator struct {
	appfile.Report
	Options
	Translation

	app       *App
	variables map[string]variable
	spent     int // bytes, see spend
}

// Translate converts an app. stored has the names of the secrets that the cluster has. The error is
// of the type [appfile.Problems].
func Translate(app *App, opts Options, stored ...string) (*Translation, error) {
	t := &translator{Options: opts, app: app}
	t.File, t.Origins = &appfile.File{App: appfile.FitName(app.Name.Value)}, map[string]Component{}
	t.File.PrivateSubjects = app.Tool.PrivateSubjects
	switch {
	case app.Name.Value == "":
		t.Reject(app.Name.Place, "the app's name is empty")
	case len(app.Triggers) == 0:
		t.Reject(app.Name.Place, "the app has no triggers; add [[trigger.http]] with a route and a component")
	case len(app.Components) > fact.MaxComponents || len(app.Triggers) > fact.MaxComponents*fact.MaxRoutes:
		t.Reject(app.Name.Place, "the app is too large; it may have %d components with %d routes each",
			fact.MaxComponents, fact.MaxRoutes)
	}
	if err := t.Err(); err != nil {
		return nil, err
	}
	t.resolveVariables(stored)
	triggers := t.triggers()
	for _, c := range app.Components {
		t.component(t.withDependencies(c), triggers[c.ID.Value])
	}
	if len(t.Problems) == 0 && len(t.File.Components) == 0 {
		t.Reject(app.Triggers[0].Type.Place, "all routes are private, so nothing would run; give a trigger a route such as \"/...\"")
	}
	if err := t.Err(); err != nil {
		return nil, err
	}
	return &t.Translation, nil
}

func (t *translator) note(at appfile.Place, format string, args ...any) {
	if note := (appfile.Problem{Place: at, Message: fmt.Sprintf(format, args...)}); len(t.Notes) < appfile.MaxProblems &&
		!slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
}

// triggers returns the triggers that take effect, by the id of their component.
func (t *translator) triggers() map[string][]Trigger {
	var ids []string
	for _, c := range t.app.Components {
		ids = append(ids, c.ID.Value)
	}
	byID := map[string][]Trigger{}
	for _, trigger := range t.withoutHiddenRoutes(t.app.Triggers) {
		switch id := trigger.Component; {
		case trigger.Type.Value != HTTP && trigger.Type.Value != Cron:
			t.Reject(trigger.Type.Place, unsupportedTrigger, trigger.Type.Value)
		case !slices.Contains(ids, id.Value):
			t.Reject(id.Place, "there is no component %.40q; %s", id.Value, t.suggest(id.Value, ids, "add [component.%s]"))
		case trigger.Private:
			t.note(trigger.Type.Place, "nothing can call a private route, because wasmatrix has no service chaining")
		default:
			byID[id.Value] = append(byID[id.Value], trigger)
		}
	}
	return byID
}

// suggest returns advice for an unknown name. The format gets the name if no other one is similar.
func (t *translator) suggest(name string, known []string, format string) string {
	name = fmt.Sprintf("%.40s", name)
	if len(t.Problems) < appfile.MaxProblems {
		if best := t.Similar(name, known); best != "" {
			return fmt.Sprintf("did you mean %q?", best)
		}
	}
	return fmt.Sprintf(format, name)
}

// component adds one component for all routes of Spin's component, and one for each schedule.
func (t *translator) component(from Component, triggers []Trigger) {
	routes := slices.DeleteFunc(slices.Clone(triggers), func(tr Trigger) bool { return tr.Type.Value != HTTP })
	if len(triggers) == 0 && !t.isDependency(from.ID.Value) {
		t.note(from.ID.Place, "component %.40s is not deployed, because nothing triggers it", from.ID.Value)
	}
	if len(routes) > 0 {
		c := &appfile.Component{Name: appfile.FitName(from.ID.Value), Place: from.ID.Place}
		c.Add("count", c.Place, count)
		t.routes(c, routes, cmp.Or(from.Tool.Host, t.app.Tool.Host))
		t.complete(c, from)
	}
	number := 0
	for _, trigger := range triggers {
		if trigger.Type.Value != Cron {
			continue
		}
		name := from.ID.Value
		if number++; len(triggers) > 1 {
			name += fmt.Sprintf("-cron%d", number)
		}
		schedule, err := convertSchedule(trigger.Schedule.Value)
		if err != nil {
			t.Reject(trigger.Schedule.Place, "cron_expression %.80q: %s", trigger.Schedule.Value, err)
		}
		c := &appfile.Component{Name: appfile.FitName(name), Place: from.ID.Place}
		c.Add("schedule", trigger.Schedule.Place, schedule)
		t.complete(c, from)
	}
}

// complete adds what doesn't depend on the trigger, and puts a component into the app file.
func (t *translator) complete(c *appfile.Component, from Component) {
	if _, taken := t.Origins[c.Name]; taken {
		t.Reject(c.Place, "two components would have the name %s; rename one", c.Name)
		return
	}
	if len(t.File.Components) == fact.MaxComponents {
		t.Reject(t.app.Name.Place, "the app has more than %d components and schedules", fact.MaxComponents)
		return
	}
	if t.spent > maxSettings || !t.spend(from.settingsSize(), c.Place) {
		return
	}
	from.Source.Digest = strings.ToLower(from.Source.Digest)
	t.source(c, from.Source)
	for _, b := range from.Builds() {
		t.build(c, b)
	}
	c.Dependencies = from.Dependencies
	c.AddDefault("memory", c.Place, memory)
	c.Add("env", c.Place, fact.SpinApp+"="+t.File.App)
	t.environment(c, from.Environment)
	t.componentVariables(c, from.Variables)
	t.storage(c, from)
	t.hosts(c, from.Hosts)
	from.Files.check(&t.Report)
	t.app.Tool.apply(c, t.Settings)
	from.Tool.apply(c, t.Settings)
	t.File.Components, t.Origins[c.Name] = append(t.File.Components, *c), from
}

func (t *translator) source(c *appfile.Component, s Source) {
	switch err := appfile.CheckDownload(s.URL, s.Digest); {
	case s.URL == "" && s.Module == "":
		t.Reject(s.Place, "source is empty; name a .wasm file")
	case s.URL == "":
	case err != nil:
		t.Reject(s.Place, "source: %s; for a file, write `source = \"FILE.wasm\"`", err)
	}
	c.Add("module", s.Place, cmp.Or(s.Module, s.Digest))
}

// build sets the text that names a build, and what it watches. That is the directory in front of
// each pattern, so a few more files than in Spin.
func (t *translator) build(c *appfile.Component, b Build) {
	text := strings.Join(b.Commands, "; ")
	if c.Text("build") != "" {
		text = "and " + text
	}
	if dir := path.Clean(b.Dir); dir != "." {
		text += " (in " + dir + ")"
	}
	c.Add("build", b.Place, text)
	if len(b.Watch) == 0 {
		c.Add("watch", b.Place, path.Clean(b.Dir))
	}
	for _, pattern := range b.Watch {
		c.Add("watch", pattern.Place, path.Join(b.Dir, globRoot(pattern.Value)))
	}
}

func (t *translator) environment(c *appfile.Component, all []Pair) {
	for _, e := range all {
		switch {
		case e.Key == "" || strings.Contains(e.Key, "="):
			t.Reject(e.Place, "environment: the name %.40q must not be empty or contain =", e.Key)
		case fact.IsSpinSetting(e.Key):
			t.Reject(e.Place, "environment: wasmatrix uses the name %.40s for Spin's settings; choose another one", e.Key)
		}
		c.Add("env", e.Place, e.Key+"="+e.Value)
	}
}

var labelPattern = regexp.MustCompile(`^[\w-]+$`)

// storage grants the stores and databases. Their names begin with that of the app.
func (t *translator) storage(c *appfile.Component, from Component) {
	grant := func(providerType string, label Text, usual, own string) {
		if !labelPattern.MatchString(label.Value) || own != "" && capability.ValidatePermission(providerType, own) != nil {
			t.Reject(label.Place, "label %.80q: want letters, digits, dashes or underscores, at most 63 with the app's name",
				label.Value)
		}
		c.Add("capability", label.Place, providerType+"="+strings.TrimSuffix(usual+","+own, ","))
	}
	for _, label := range from.Stores {
		grant(capability.TypeKV, label, "kv:read,kv:write,kv:delete", "kv:bucket:"+fact.SpinBucket(t.File.App, label.Value))
	}
	for _, label := range from.Databases {
		own := ""
		if name := fact.SpinDatabase(t.File.App, label.Value); name != t.File.App {
			own = "sql:database:" + name
		}
		grant(capability.TypeSQL, label, "sql:read,sql:write", own)
	}
}
