package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Compose gives a container values from env files and from the shell. The app needs the same ones,
// but its app file goes into Git. So these values go into an env file of their own.

// ComposeEnvFile has the private values of a Compose service. Git and deploys skip its directory.
const ComposeEnvFile = ".wasmatrix/compose.env"

// referencePrefix begins the names under which the app file refers to secrets in longer texts.
const referencePrefix = "SECRET_"

var (
	// quotation matches what a note cites from a command or from its output.
	quotation = regexp.MustCompile("`[^`]*`" + `|"(\\.|[^"\\])*"`)
	marked    = regexp.MustCompile(`<<(\w+)>>`)
)

// secretValues has values that no text of the app file may contain, by their variables.
type secretValues map[string]string

// in returns the variables whose values are in a text, the longest value first.
func (all secretValues) in(text string) []string {
	names := only(slices.Sorted(maps.Keys(all)), func(name string) bool { return strings.Contains(text, all[name]) })
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(len(all[b]), len(all[a])) })
	return names
}

// replace replaces the values in a text with a format, which gets the name of the variable.
func (all secretValues) replace(text, format string) string {
	var pairs []string
	for _, name := range all.in(text) {
		pairs = append(pairs, all[name], fmt.Sprintf(format, name))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// shellWord quotes a word for a build, which gets the variables of the deploy.
func (all secretValues) shellWord(word string) string {
	if len(all.in(word)) == 0 {
		return shellLine([]string{word})
	}
	quoted := marked.ReplaceAllString(shellLine([]string{all.replace(word, "<<%s>>")}), `'"$${`+referencePrefix+`$1:?}"'`)
	return strings.TrimSuffix(strings.TrimPrefix(quoted, "''"), "''")
}

// markSecrets prepares some texts for withReferences, so that they can be quoted in between.
func (p *project) markSecrets(texts ...string) (all []string) {
	for _, text := range texts {
		all = append(all, secretValues(p.service.Secrets).replace(text, "<<%s>>"))
	}
	return all
}

func (p *project) withReferences(text string) string {
	return marked.ReplaceAllStringFunc(text, func(mark string) string {
		if name := strings.Trim(mark, "<>"); p.service.Secrets[name] != "" {
			return "${" + referencePrefix + name + "}"
		}
		return mark
	})
}

// takePrivateValues turns the server's private variables into secrets. It returns their values, and
// those to which the app file refers.
func (p *project) takePrivateValues() (map[string]string, error) {
	values, secrets := map[string]string{}, secretValues(p.service.Secrets)
	for name, value := range maps.Clone(p.server.env) {
		if value == "" || !p.isFromOutside(name) && len(secrets.in(value)) == 0 {
			continue
		}
		values[name] = value
		for _, one := range p.programs() {
			maps.DeleteFunc(one.env, func(other, own string) bool { return other == name && own == value })
		}
	}
	p.secrets = appendNew(p.secrets, slices.Concat(slices.Sorted(maps.Keys(values)), p.service.Required)...)
	p.Unset = appendNew(p.Unset, p.service.Required...)
	if local := only(p.secrets, func(name string) bool { return localHost.MatchString(values[name]) }); len(local) > 0 {
		p.notef("the value of %s names localhost: check it before the deploy", someOf(local))
	}
	for n, note := range p.Notes {
		p.Notes[n] = quotation.ReplaceAllStringFunc(note, func(cited string) string { return secrets.replace(cited, "$%s") })
	}
	text := p.appFile()
	for name, value := range secrets {
		if reference := referencePrefix + name; strings.Contains(text, "{"+reference+"}") || strings.Contains(text, "{"+reference+":") {
			values[reference], p.InsertsValues = value, true
		}
	}
	ofCompose, err := p.readEnvFiles(p.service.EnvFiles)
	if err != nil {
		return nil, err
	}
	maps.Copy(ofCompose, values)
	p.omitted = only(slices.Sorted(maps.Keys(ofCompose)), func(name string) bool {
		_, isSet := p.server.env[name]
		return ofCompose[name] != "" && !isSet && !slices.Contains(p.secrets, name)
	})
	return values, nil
}

// isFromOutside reports whether a variable of the service may have a value that Git doesn't have.
func (p *project) isFromOutside(name string) bool {
	if name == "PORT" || name == "NODE_ENV" { // the deploy looks at them
		return false
	}
	isInserted := func(value string) bool { return value != "" && strings.Contains(p.service.Env[name], value) }
	return slices.Contains(p.service.FromFiles, name) ||
		slices.ContainsFunc(slices.Collect(maps.Values(p.service.Inserted)), isInserted)
}

func (p *project) writePrivateValues(made *creation, values map[string]string) error {
	if p.HasComposeValues = len(values) > 0; !p.HasComposeValues {
		return nil
	}
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		line, ok := dotEnvLine(name, values[name])
		if !ok {
			return invalid("no env file can hold the value of %s, because of its quotes or its encoding; simplify it. "+
				"Nothing was created", name)
		}
		text.WriteString(line)
	}
	err := made.write(p.local(path.Dir(ComposeEnvFile)+"/.gitignore"), []byte("*\n"))
	if err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	if err := atomicfile.Write(p.local(ComposeEnvFile), []byte(text.String())); err != nil {
		return err
	}
	*made = append(*made, p.local(ComposeEnvFile))
	return nil
}

// dotEnvLine returns a line from which a deploy reads exactly a value. That syntax has no escapes
// for quotes.
func dotEnvLine(name, value string) (line string, ok bool) {
	for _, quoted := range []string{"'" + value + "'", "`" + value + "`", `"` + strings.ReplaceAll(value, "\r", `\r`) + `"`} {
		line = name + "=" + quoted + "\n"
		read, skipped, err := appfile.ScanEnv(name, []byte(line+"NEXT='a'\n"))
		if err == nil && len(skipped) == 0 && len(read) == 2 && read[name] == value {
			return line, true
		}
	}
	return "", false
}
