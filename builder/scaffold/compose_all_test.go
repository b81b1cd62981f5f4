//go:build all

package scaffold

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/appfile"
)

var (
	variableNames = rapid.SampledFrom(strings.Fields("AA BB CC DD_KEY"))
	// Compose has an older compose-go, which skips a line without a name.
	refusedOnlyHere = regexp.MustCompile("key cannot be empty|no env file can hold")
	// valueParts have the characters that mean something in one of the syntaxes on the way.
	valueParts = rapid.SampledFrom([]string{
		"a", "Long-value-1", "1.10", "no", " ", "#", " #", "'", `"`, `\n`, "ä", "=", "$$", "$AA", "${BB}", "${CC:-x y}", "${AA-z}",
		"${DD_KEY:+set}", "${BB:-${CC:-deep}}", "`",
	})
)

func drawValue(t *rapid.T) string {
	return strings.Join(rapid.SliceOfN(valueParts, 0, 3).Draw(t, "value"), "")
}

func drawEnvFile(t *rapid.T) string {
	var text strings.Builder
	for _, name := range rapid.SliceOfN(variableNames, 0, 3).Draw(t, "names") {
		forms := []string{"%s=%s\n", "%s='%s'\n", "%s=\"%s\"\r\n", "export %s=%s\n", "%s: %s\n", "%s = %s\n\n"}
		fmt.Fprintf(&text, rapid.SampledFrom(forms).Draw(t, "form"), name, drawValue(t))
	}
	return text.String()
}

// drawComposeFile returns a file whose service has some further settings.
func drawComposeFile(t *rapid.T, service map[string]any) string {
	var list []string
	byName := map[string]any{}
	for _, name := range rapid.SliceOfNDistinct(variableNames, 0, 3, rapid.ID).Draw(t, "names") {
		if value := drawValue(t); value == "a" {
			list, byName[name] = append(list, name), nil
		} else {
			list, byName[name] = append(list, name+"="+value), value
		}
	}
	service["environment"] = rapid.SampledFrom([]any{append([]string{}, list...), byName}).Draw(t, "form")
	service["env_file"] = rapid.SliceOfNDistinct(rapid.SampledFrom([]string{".env", "app.env"}), 0, 2, rapid.ID).Draw(t, "files")
	text, _ := yaml.Marshal(map[string]any{"services": map[string]any{"shop": service}})
	return string(text)
}

func drawComposeProject(t *rapid.T) sources {
	files := sources{
		"package.json": "{}", "web.js": "", "Dockerfile": nodeImage + `CMD ["node", "web"]`, ".env": drawEnvFile(t),
		"app.env": drawEnvFile(t), "compose.yaml": drawComposeFile(t, map[string]any{"build": "."}),
	}
	switch rapid.SampledFrom([]string{"alone", "override", "extends", "include", "list"}).Draw(t, "layout") {
	case "override":
		files["compose.override.yaml"] = drawComposeFile(t, map[string]any{})
	case "extends":
		files["base.yaml"] = files["compose.yaml"]
		files["compose.yaml"] = drawComposeFile(t, map[string]any{"extends": map[string]string{"file": "base.yaml", "service": "shop"}})
	case "include":
		files["part.yaml"], files["compose.yaml"] = files["compose.yaml"], "include: [part.yaml]"
	case "list":
		files["live.yaml"], files[".env"] = drawComposeFile(t, map[string]any{}), "COMPOSE_FILE=compose.yaml:live.yaml\n"+files[".env"]
	}
	return files
}

// variablesOfCompose returns nil if Compose refuses a project.
func variablesOfCompose(t *rapid.T, program, dir string) map[string]string {
	cmd := exec.CommandContext(t.Context(), program, "config", "--format", "json")
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		return nil
	}
	var config struct {
		Services map[string]struct{ Environment map[string]*string }
	}
	if err := json.Unmarshal(out, &config); err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for name, value := range config.Services["shop"].Environment {
		if value != nil {
			all[name] = strings.ReplaceAll(*value, "$$", "$") // its output is a Compose file again
		}
	}
	return all
}

// variablesOfApp returns those that a deploy with the printed command gives the server.
func variablesOfApp(t *rapid.T, dir string) map[string]string {
	text, _ := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
	private, _ := os.ReadFile(filepath.Join(dir, ComposeEnvFile))
	var app struct {
		Components map[string]struct {
			Env     map[string]string
			Secrets []string `yaml:"app-secrets"`
		}
	}
	values, _, err := appfile.ScanEnv(ComposeEnvFile, private)
	if invalid := yaml.Unmarshal(text, &app); err != nil || invalid != nil {
		t.Fatal(err, invalid)
	}
	all := map[string]string{}
	for name, value := range app.Components["web"].Env {
		all[name] = strings.ReplaceAll(value, "$$", "$")
	}
	for _, name := range app.Components["web"].Secrets {
		all[name] = values[name]
	}
	delete(all, "PORT")
	return all
}

func TestAppGetsTheVariablesThatDockerComposeGives(t *testing.T) {
	program, _ := filepath.Abs("../../bin/.tools/compose/bin/docker-compose")
	if _, err := os.Stat(program); err != nil {
		t.Skip("it needs Docker Compose, which scripts/setup.sh installs with micromamba")
	}
	rapid.Check(t, func(rt *rapid.T) {
		files := drawComposeProject(rt)
		dir := writeProject(t, files)
		want := variablesOfCompose(rt, program, dir)
		_, err := Adopt(dir, Choices{})
		if refusedOnlyHere.MatchString(fmt.Sprint(err)) {
			return
		}
		if (err != nil) != (want == nil) {
			rt.Fatalf("init ends with %v, and Compose gives %q, for %q", err, want, files)
		}
		if got := variablesOfApp(rt, dir); !maps.Equal(got, want) {
			rt.Fatalf("the app gets %q, and its container %q, for %q", got, want, files)
		}
	})
}
