package spin

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/fact"
)

// Secret is a secret of the cluster that holds a variable of the app.
type Secret struct {
	Name     string
	Value    string // to store; "" if the cluster must have the secret already
	Variable Text
}

// variable is a variable of the app with its value.
type variable struct {
	Variable

	value  string
	known  bool   // value was given, or is the default
	secret string // the name of the secret that holds it, or "" for a plain value
}

// EnvName returns the environment variable that sets a variable of an app, as in Spin.
func EnvName(variable string) string { return "SPIN_VARIABLE_" + strings.ToUpper(variable) }

// Advice tells a user how to give a variable its value.
func Advice(variable string) string {
	return fmt.Sprintf("add --set %s=VALUE, or set %s", variable, EnvName(variable))
}

var (
	variableName = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)
	// expression matches what a template replaces.
	expression = regexp.MustCompile(`(?s)\{\{(.*?)\}\}`)
)

func nameIn(expression string) string { return strings.TrimSpace(expression[2 : len(expression)-2]) }

// resolveVariables finds the values of the app's variables. The default of a secret variable is in
// the manifest, and a secret can't be empty, so these stay plain values. A stored secret comes
// before the default.
func (t *translator) resolveVariables(stored []string) {
	t.variables = map[string]variable{}
	for _, declared := range t.app.Variables {
		name := declared.Name.Value
		t.checkVariableName(name, declared.Name.Place)
		v := variable{Variable: declared}
		v.value, v.known = t.Lookup(name)
		secret := t.File.App + "." + name
		switch {
		case !v.known && v.Default != nil && (!v.Secret || !slices.Contains(stored, secret)):
			v.value, v.known = *v.Default, true
		case v.Secret && (v.value != "" || !v.known):
			v.secret = secret
		}
		t.variables[name] = v
	}
}

func (t *translator) checkVariableName(name string, at appfile.Place) {
	if !variableName.MatchString(name) {
		t.Reject(at, "variable %.40q: want lower-case words with single underscores between them, such as api_key", name)
	}
}

// used returns the variables that a template names, and reports whether it is valid.
func (t *translator) used(template Text) (all []variable, ok bool) {
	if ok = !strings.Contains(expression.ReplaceAllString(template.Value, " "), "{{"); !ok {
		t.Reject(template.Place, "{{ is not closed; write a variable as {{ name }}")
	}
	for _, found := range expression.FindAllString(template.Value, -1) {
		name := nameIn(found)
		switch v, declared := t.variables[name]; {
		case len(t.Problems) == appfile.MaxProblems:
			return nil, false
		case !declared:
			advice := t.suggest(name, slices.Sorted(maps.Keys(t.variables)), "add `%s = { required = true }` to [variables]")
			t.Reject(template.Place, "there is no variable %.40q; %s", name, advice)
		case !v.known && v.secret == "":
			t.Reject(v.Name.Place, "variable %s is required; %s", name, Advice(name))
		default:
			all = append(all, v)
			continue
		}
		ok = false
	}
	return all, ok
}

// expand replaces the variables of a template, and reports whether that was possible.
func (t *translator) expand(template Text) (string, bool) {
	used, ok := t.used(template)
	size := 0
	for _, v := range used {
		if size += len(v.value); !v.known {
			t.Reject(template.Place, "the value of the secret variable %s is needed here; %s", v.Name.Value, Advice(v.Name.Value))
			ok = false
		}
	}
	if size > fact.MaxSpecBytes {
		t.Reject(template.Place, "the variables make this value longer than %d KiB", fact.MaxSpecBytes>>10)
	}
	if !ok || size > fact.MaxSpecBytes || !t.spend(size, template.Place) {
		return "", false
	}
	valueOf := func(found string) string { return t.variables[nameIn(found)].value }
	return expression.ReplaceAllStringFunc(template.Value, valueOf), true
}

// spend counts bytes of values that go into settings, and reports whether the app has room for
// them. A short app can name a long value many times.
func (t *translator) spend(size int, at appfile.Place) bool {
	if t.spent += size; t.spent > maxSettings {
		t.Reject(at, tooManySettings, fact.MaxAppBytes>>10)
	}
	return t.spent <= maxSettings
}

// componentVariables passes the variables of a component to the host. The host fills in templates
// with secrets, so that their values stay out of the instance's settings.
func (t *translator) componentVariables(c *appfile.Component, all []Pair) {
	passed := map[string]bool{}
	for _, p := range all {
		t.checkVariableName(p.Key, p.Place)
		name := strings.ToUpper(p.Key)
		switch used, ok := t.used(p.Text); {
		case !ok:
		case !slices.ContainsFunc(used, func(v variable) bool { return v.secret != "" }):
			value, _ := t.expand(p.Text)
			c.Add("env", p.Place, fact.SpinVariable+name+"="+value)
		case expression.FindString(p.Value) == p.Value:
			t.pass(c, fact.SpinVariable+name, used[0])
		default:
			c.Add("env", p.Place, fact.SpinTemplate+name+"="+p.Value)
			for _, v := range used {
				if !passed[v.Name.Value] {
					passed[v.Name.Value] = true
					t.pass(c, fact.SpinValue+strings.ToUpper(v.Name.Value), v)
				}
			}
		}
	}
}

// pass gives a component the value of a variable in its environment.
func (t *translator) pass(c *appfile.Component, env string, v variable) {
	if v.secret == "" {
		if t.spend(len(v.value), v.Name.Place) {
			c.Add("env", v.Name.Place, env+"="+v.value)
		}
		return
	}
	c.Add("secret", v.Name.Place, env+"="+v.secret)
	if slices.ContainsFunc(t.Secrets, func(s Secret) bool { return s.Name == v.secret }) {
		return
	}
	t.Secrets = append(t.Secrets, Secret{Name: v.secret, Value: v.value, Variable: v.Name})
	if !fact.ValidName(v.secret) {
		t.Reject(v.Name.Place, "variable %.40s: the name of its secret %.80s has more than 64 characters; shorten it",
			v.Name.Value, v.secret)
	} else if err := fact.ValidateSecret(v.secret, v.value); v.known && err != nil {
		t.Reject(v.Name.Place, "%s", err)
	}
}
