package fact

import (
	"maps"
	"regexp"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// These environment variables describe a component of a Spin app. Its guests don't see them. Those
// that end with _ are followed by the name of a variable in upper case, and may come from secrets.
const (
	// SpinApp has the name of the app. Without it, the others mean nothing.
	SpinApp = "WASMATRIX_SPIN"
	// SpinRoutes has the component's routes as in spin.toml, separated by spaces.
	SpinRoutes = "WASMATRIX_SPIN_ROUTES"
	// SpinVariable has a variable of the component.
	SpinVariable = "SPIN_VARIABLE_"
	// SpinTemplate has a variable of the component in which each {{ name }} stands for a SpinValue.
	// So a variable can contain a secret beside other text.
	SpinTemplate = "SPIN_TEMPLATE_"
	// SpinValue has a value for templates.
	SpinValue = "SPIN_VALUE_"
)

// IsSpin reports whether a spec is that of a component of a Spin app.
func IsSpin(s *pb.InstanceSpec) bool { return s.GetEnv()[SpinApp] != "" }

// SpinBucket returns the bucket for a label of a key-value store. Names of apps have no dots, so
// two apps never have the same bucket.
func SpinBucket(app, label string) string { return app + "." + label }

// SpinDatabase returns the database for a label. The label default is the app's own database.
func SpinDatabase(app, label string) string {
	if label == "default" {
		return app
	}
	return app + "." + label
}

// SpinComponent holds what an environment says about a component of a Spin app.
type SpinComponent struct {
	app string
	env map[string]string
}

// SpinComponentOf returns the component that an environment with its secrets describes, or nil.
func SpinComponentOf(env map[string]string) *SpinComponent {
	if env[SpinApp] == "" {
		return nil
	}
	return &SpinComponent{env[SpinApp], env}
}

// Bucket returns the bucket for a label.
func (c *SpinComponent) Bucket(label string) string { return SpinBucket(c.app, label) }

// Database returns the database for a label.
func (c *SpinComponent) Database(label string) string { return SpinDatabase(c.app, label) }

// Env returns the environment that guests see.
func (c *SpinComponent) Env() map[string]string {
	env := maps.Clone(c.env)
	maps.DeleteFunc(env, func(key, _ string) bool { return IsSpinSetting(key) })
	return env
}

// IsSpinSetting reports whether an environment variable describes a component of a Spin app.
func IsSpinSetting(key string) bool {
	return key == SpinApp || key == SpinRoutes ||
		strings.HasPrefix(key, SpinVariable) || strings.HasPrefix(key, SpinTemplate) || strings.HasPrefix(key, SpinValue)
}

// Variables returns the component's variables by their names in lower case.
func (c *SpinComponent) Variables() map[string]string {
	variables, room := map[string]string{}, maxSpinValues
	for key, template := range c.env {
		if name, ok := strings.CutPrefix(key, SpinTemplate); ok {
			variables[strings.ToLower(name)] = c.expand(template, &room)
		}
	}
	for key, value := range c.env {
		if name, ok := strings.CutPrefix(key, SpinVariable); ok {
			variables[strings.ToLower(name)] = value
		}
	}
	return variables
}

// maxSpinValues limits the bytes that values add to all templates of a component. Without it, a
// template that repeats a long value could take gigabytes.
const maxSpinValues = 4 << 20

var spinPlaceholder = regexp.MustCompile(`\{\{\s*\w+\s*\}\}`)

// expand fills in a template. A placeholder stays if it has no value, or if there is no room.
func (c *SpinComponent) expand(template string, room *int) string {
	return spinPlaceholder.ReplaceAllStringFunc(template, func(placeholder string) string {
		value, ok := c.env[SpinValue+strings.ToUpper(strings.TrimSpace(strings.Trim(placeholder, "{}")))]
		if !ok || len(value) > *room {
			return placeholder
		}
		*room -= len(value)
		return value
	})
}
