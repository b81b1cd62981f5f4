package appfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var options = Options{
	Settings: []Setting{
		{Name: "module"}, {Name: "count"}, {Name: "schedule"}, {Name: "build", Kind: Script}, {Name: "http", Kind: List},
		{Name: "args", Kind: Arguments}, {Name: "env", Kind: Pairs}, {Name: "capability", Kind: PairLists},
	},
	Lookup: func(name string) (string, bool) {
		value, ok := map[string]string{"A": "a", "EMPTY": "", "ODD": "x: [$A\n#"}[name]
		return value, ok
	},
	Similar: func(string, []string) string { return "" },
}

// head is followed by a setting in line 4, column 5.
const head = "app: shop\ncomponents:\n  api:\n    "

var settings = map[string][]string{
	`count: "3"`:             {"3"},
	`http: /a`:               {"/a"},
	`http: [/a, b.example/]`: {"/a", "b.example/"},
	`args: [8080:80, 22:22, no, 1.10, 010, 1e3, 2026-01-02, "", " a "]`: {
		"8080:80", "22:22", "no", "1.10", "010", "1e3", "2026-01-02", "", " a ",
	},
	`env: {A: off, B: "", C: "a,b=c"}`:        {"A=off", "B=", "C=a,b=c"},
	`env: [A=1, B: 2]`:                        {"A=1", "B=2"},
	`env: A=$ODD`:                             {"A=x: [$A\n#"},
	"env: {A: 'x\u00a0y'}":                    {"A=x\u00a0y"},
	`capability: {kv: [kv:read, kv:write]}`:   {"kv=kv:read,kv:write"},
	`build: echo $HOME ${X%.c} $$`:            {"echo $HOME ${X%.c} $$"},
	`module: ${A}$A-$$A-$5$`:                  {"aa-$A-$5$"},
	`module: ${EMPTY:-x}${EMPTY-y}${NO-${A}}`: {"xa"},
}

func TestValuesStayAsTheyAreTyped(t *testing.T) {
	for line, want := range settings {
		f, err := Parse("f", []byte(head+line), options)
		if err != nil {
			t.Errorf("%s: %v", line, err)
		} else if got := f.Components[0].Values[0].Words; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	const plain = head + "module: a.wasm\n  \n    # routes\n    http:\n      - /a\n      - /b\n"
	for name, text := range map[string]string{
		"Windows":  "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"),
		"tabs":     strings.NewReplacer("  ", "\t", ": ", ":\t").Replace(plain),
		"web page": strings.ReplaceAll(plain, " ", "\u00a0"),
		"markers":  "---\n" + plain + "---\n",
		"JSON":     `{"app":"shop","components":{"api":{"module":"a.wasm","http":["/a","/b"]}}}`,
		"anchors":  "x-all: &all {module: b.wasm, http: [/a, /b]}\n" + head + "<<: *all\n    module: a.wasm",
	} {
		f, err := Parse("f", []byte(text), options)
		if err != nil || f.App != "shop" || f.Components[0].Text("module") != "a.wasm" || f.Components[0].Text("http") != "/a /b" {
			t.Errorf("%s: %+v, %v", name, f, err)
		}
		if !Is([]byte(text)) {
			t.Errorf("%s is not recognized as an app file", name)
		}
	}
	if Is([]byte("voters: 3\nlabel:\n  app: shop\n")) {
		t.Error("the configuration of a node counts as an app file")
	}
}

var mistakes = []struct{ text, place, says string }{
	{"# nothing", "1:1", "begins with `app: NAME`"},
	{"app: shop", "1:1", "wasmatrix app rm shop"},
	{"app: my.shop", "1:6", "want 1 to 31 letters"},
	{"app: shop\nservices: {}", "2:1", `did you mean "components"?`},
	{"app: shop\ncomponents:\n  - name: api", "2:1", "not a list"},
	{"app: a\n---\napp: b", "2:1", "second document"},
	{head + "ports: [8080:80]", "4:5", `did you mean "http"?`},
	{head + "count: 1\n    count: 2", "5:5", "already set in line 4"},
	{head + "count:", "4:5", "no value"},
	{head + "count:3\n    module: a", "4:5", `write "count: VALUE"`},
	{head + "count: 3\n\tmodule: a", "5:1", "both tabs and spaces"},
	{head + "count: 3\n      module: a", "5:", "check the indentation"},
	{head + "schedule: */5 * * * *", "4:", "quotes around the value: '*/5 * * * *'"},
	{head + "schedule: * * * * *", "4:", "quotes around the value: '* * * * *'"},
	{head + "schedule: @daily", "4:15", "'@daily'"},
	{head + "schedule: “@daily”", "4:15", "curly quotes"},
	{head + "schedule: $EMPTY", "4:15", "is empty"},
	{head + "http: *.example.com/", "4:", "'*.example.com/'"},
	{head + `module: "dist\m.wasm"`, "4:", "single quotes"},
	{head + "module: caf\xe9", "4:16", "save the file as UTF-8"},
	{head + "args: -v --fast", "4:11", "[-v, --fast]"},
	{head + "env: {A: ${A}}", "4:", `"${A}"`},
	{head + "env: {A:1}", "4:11", "space after the colon"},
	{head + "env:\n      A=1\n      B=2", "5:7", "with a dash"},
	{head + "env:\n      COLOR: #fff", "5:", "no value"},
	{head + "env:\n      A: !secret x", "5:10", "begins with !"},
	{head + "env: A=pa$word", "4:10", "the word after $ is a variable that is not set"},
	{head + "env: A=pa$WORD", "4:10", "WORD is not set"},
	{head + "env: A=${EMPTY:?ask Kim}", "4:10", "ask Kim"},
	{head + "env: A=${A", "4:10", "write variables as"},
	{head + "capability: {kv: kv:read,kv:write}", "4:30", "value with commas"},
	{head + "env: &e {<<: *e}", "4:14", "alias of another map"},
	{head + "env: &e {<<: [*e, *e, *e, *e]}", "1:1", "too large"},
}

func TestMistakesHaveAPlaceAndAdvice(t *testing.T) {
	for _, m := range mistakes {
		_, err := Parse("f", []byte(m.text), options)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "f:"+m.place) || !strings.Contains(got, m.says) {
			t.Errorf("%s\ngot  %s\nwant %s and %s", m.text, got, m.place, m.says)
		}
	}
}

func FuzzParse(f *testing.F) {
	for line := range settings {
		f.Add([]byte(head + line))
	}
	for _, m := range mistakes[:len(mistakes)-1] { // the last one is slow
		f.Add([]byte(m.text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse("f", text, options)
		if err == nil && (file.App == "" || len(file.Components) == 0) {
			t.Errorf("accepted %+v", file)
		}
		_, envErr := ParseEnv("f", text)
		for _, err := range []error{err, envErr} {
			if all, _ := errors.AsType[Problems](err); err != nil && (len(all) == 0 || all[0].Place.Line < 1 || all[0].Place.Column < 1) {
				t.Errorf("an error without a place: %v", err)
			}
		}
	})
}
