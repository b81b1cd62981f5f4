package conventions

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	recordTree = flag.String("record.tree", "", "the source of a release, for scripts/record-release.sh")
	recordFile = flag.String("record.file", "", "where to write the names of that release")
)

// Each file in testdata/released lists what a release gave to users: commands, flags with their
// defaults, keys of the app file, JSON fields, metrics, events, error codes, functions for guests,
// the SDKs, and the variables of deploy/. Programs use these names, so they must not go away. Other
// tests compare the pages that this test reads with the program, and `make lint` compares the gRPC
// API.
func TestReleasedNamesStay(t *testing.T) {
	if *recordTree != "" {
		t.Chdir(filepath.Join(*recordTree, "internal", "conventions"))
		if err := os.WriteFile(*recordFile, []byte(strings.Join(published(t), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	now := published(t)
	for _, file := range glob(t, "internal/conventions/testdata/released/*.txt") {
		released := strings.Split(strings.TrimSpace(read(t, file)), "\n")
		for _, name := range released {
			if _, found := slices.BinarySearch(now, name); !found {
				t.Errorf("released in %s, and gone or changed: %s", strings.TrimSuffix(filepath.Base(file), ".txt"), name)
			}
		}
		if len(released) < 900 {
			t.Errorf("%s has only %d names: is it complete?", file, len(released))
		}
	}
}

func TestLatestReleaseIsRecorded(t *testing.T) {
	rows := matches(t, "docs/reference/upgrading.md", "(?m)^\\| ([\\d.]+) \\| `(\\w+)` \\|")
	if len(rows) == 0 {
		return
	}
	version, commit := rows[0][1], rows[0][2]
	for _, pattern := range []string{"internal/conventions/testdata/released/%s.txt", "proto/released/%s.binpb.gz"} {
		if file := fmt.Sprintf(pattern, version); len(glob(t, file)) == 0 {
			t.Errorf("%s is missing: run scripts/record-release.sh %s %s", file, version, commit)
		}
	}
}

// published lists the names that users see, one per line and sorted.
func published(t *testing.T) []string {
	t.Helper()
	names := slices.Concat(publishedCommands(t), publishedJSON(t), publishedKeys(t), publishedGo(t), publishedOtherSDKs(t))
	for _, m := range matches(t, "docs/reference/metrics.md", "(?m)^\\| `(wasmatrix_\\w+)` \\| (\\w+) \\| ([^|]*) \\|") {
		names = append(names, "metric "+m[1]+" "+m[2])
		for label := range strings.FieldsSeq(strings.NewReplacer("`", "", ",", "", "none", "").Replace(m[3])) {
			names = append(names, "metric "+m[1]+" label "+label)
		}
	}
	for _, m := range matches(t, "docs/reference/events.md", "(?m)^\\| (`\\w+\\.\\w+`(?:, `\\w+\\.\\w+`)*) \\|") {
		for event := range strings.SplitSeq(m[1], ", ") {
			names = append(names, "event "+strings.Trim(event, "`"))
		}
	}
	for _, m := range matches(t, "docs/reference/http-api.md", "(?m)^\\| `(/[^`]*)` \\|") {
		names = append(names, "path "+m[1])
	}
	for _, m := range matches(t, "rpc/errors.go", `Code = "([A-Z_]+)"`) {
		names = append(names, "error "+m[1])
	}
	for _, m := range matches(t, "docs/reference/guest-abi.md", `(?m)^(?:int|void|u?int\d+_t) \w+\([^;]*;`) {
		names = append(names, "guest "+strings.Join(strings.Fields(m[0]), " "))
	}
	for _, m := range matches(t, "deploy/ansible/roles/wasmatrix/defaults/main.yml", `(?m)^\w+:.*`) {
		names = append(names, "ansible "+m[0])
	}
	for _, m := range matches(t, "deploy/nomad/wasmatrix.nomad.hcl", `(?m)^variable "(\w+)"`) {
		names = append(names, "nomad "+m[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matches returns all matches of an expression in a file. There must be some.
func matches(t *testing.T, file, expression string) [][]string {
	t.Helper()
	found := regexp.MustCompile(expression).FindAllStringSubmatch(read(t, file), -1)
	if len(found) == 0 {
		t.Errorf("%s has nothing like %s: does this test still read it right?", file, expression)
	}
	return found
}

// publishedCommands lists the commands, and their flags with defaults and variables.
func publishedCommands(t *testing.T) (names []string) {
	t.Helper()
	placeholder := regexp.MustCompile(" [^ `,]+`")
	line := regexp.MustCompile("(?m)^## (wasmatrix .*)$|^\\| (`-[^|]*) \\| ([^|]*) \\| .* \\| ([^|]*) \\|$")
	page, command := withSharedFlags(read(t, "docs/reference/cli.md")), ""
	page = strings.Replace(page, "The [node configuration](configuration.md#settings) lists its flags.", flagsOfAgent(t), 1)
	first := strings.Index(page, "\n## wasmatrix ")
	page = strings.ReplaceAll(page[first:], "The [common flags](#common-flags) apply.", page[:first])
	for _, m := range line.FindAllStringSubmatch(page, -1) {
		if m[1] != "" {
			command = m[1]
			names = append(names, "command "+command)
			continue
		}
		fallback := ", default " + m[3]
		if strings.Contains(m[3], " ") { // a description
			fallback = ""
		}
		for flag := range strings.SplitSeq(m[2], ", ") {
			flag = strings.Trim(placeholder.ReplaceAllString(flag, " VALUE"), "`")
			names = append(names, "flag "+command+" "+flag+fallback+", variable "+strings.Trim(m[4], "`"))
		}
	}
	return names
}

// flagsOfAgent returns the settings of a node as rows of docs/reference/cli.md.
func flagsOfAgent(t *testing.T) string {
	t.Helper()
	var rows []string
	const row = "(?m)^\\| [^|]* \\| (\\w+) \\| (.*) \\| `(--[\\w-]+)` \\| (`\\w+`) \\|"
	for _, m := range matches(t, "docs/reference/configuration.md", row) {
		kind, defaultAndMeaning, name, variable := m[1], m[2], m[3], m[4]
		if kind != "boolean" {
			name += " VALUE"
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |", name, defaultAndMeaning, variable))
	}
	return strings.Join(rows, "\n")
}

// withSharedFlags replaces each list of another section's flags with the rows in that section.
func withSharedFlags(page string) string {
	sections := map[string]string{}
	for section := range strings.SplitSeq(page, "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		sections[strings.ToLower(strings.ReplaceAll(title, " ", "-"))] = section
	}
	list := regexp.MustCompile(`(?m)^These .*\(#([\w-]+)\) apply: (.*)\.$`)
	return list.ReplaceAllStringFunc(page, func(line string) string {
		m := list.FindStringSubmatch(line)
		var rows []string
		for name := range strings.SplitSeq(strings.ReplaceAll(m[2], "`", ""), ", ") {
			rows = append(rows, regexp.MustCompile("(?m)^\\| `"+name+"[ `].*$").FindString(sections[m[1]]))
		}
		return strings.Join(rows, "\n")
	})
}

// schema is the part of a JSON schema that names keys.
type schema struct {
	Properties, Definitions, PatternProperties map[string]schema
	AllOf, AnyOf                               []schema
}

// publishedKeys lists the keys of the app file.
func publishedKeys(t *testing.T) []string {
	t.Helper()
	var s schema
	if err := json.Unmarshal([]byte(read(t, "wasmatrix.schema.json")), &s); err != nil {
		t.Fatal(err)
	}
	return s.keys("key ")
}

func (s schema) keys(prefix string) (names []string) {
	for name, inner := range s.Properties {
		names = append(append(names, prefix+name), inner.keys(prefix+name+".")...)
	}
	for name, inner := range s.Definitions {
		names = append(names, inner.keys(prefix+name+".")...)
	}
	for pattern := range s.PatternProperties {
		names = append(names, prefix+pattern)
	}
	for _, inner := range slices.Concat(s.AllOf, s.AnyOf) {
		names = append(names, inner.keys(prefix)...)
	}
	return names
}

// publishedJSON lists the fields of the JSON output with their types.
func publishedJSON(t *testing.T) (names []string) {
	t.Helper()
	for _, file := range glob(t, "api/testdata/*.json") {
		var shape any
		if err := json.Unmarshal([]byte(read(t, file)), &shape); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		names = append(names, fieldsOf("json "+strings.TrimSuffix(filepath.Base(file), ".json"), shape)...)
	}
	return names
}

func fieldsOf(path string, shape any) (names []string) {
	switch v := shape.(type) {
	case map[string]any:
		for name, field := range v {
			names = append(names, fieldsOf(path+"."+name, field)...)
		}
	case []any:
		for _, item := range v {
			names = append(names, fieldsOf(path+"[]", item)...)
		}
	case nil:
		return []string{path}
	default:
		return []string{path, fmt.Sprintf("%s %T", path, v)}
	}
	return names
}
