package deploy

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
)

func TestVariablesOfDotEnvArriveOrAreNamed(t *testing.T) {
	t.Setenv("PIN", "")
	_ = os.Unsetenv("PIN")
	t.Setenv("ONLY_IN_SHELL", "x")
	for _, tc := range []struct{ settings, command, want string }{
		{"app-secrets: PIN", "deploy --env-file .env", `PIN=shop.PIN shop.PIN="1 2" []`},
		{"app-secrets: PIN, secret: {A: b}", "dev", `A=b PIN=shop.PIN shop.PIN="1 2"`},
		{"app-secrets: PIN", "deploy --env-file .env --set PIN=3", `shop.PIN="3" []`},
		{"app-secrets: PIN", "deploy", `shop.PIN="" []`},
		{"app-secrets: PIN", "deploy --env-file other", "[stop: the app runs without these variables of --env-file: KEY;"},
		{"app-secrets: ONLY_IN_SHELL", "deploy", `SHELL="" [stop: the app runs without these variables of .env: PIN;`},
		{"", "deploy", "[stop: the app runs without these variables of .env: PIN;"},
		{"omit-env: [PIN]", "deploy --env-file other", "[stop: the app runs without these variables of --env-file: KEY;"},
		{"env: {PIN: ''}", "deploy --env-file other", "[stop: the app runs without these variables of --env-file: KEY;"},
		{"count: 0", "deploy --env-file other", "[]"},
		{"env: {PIN: ''}, build: make", "deploy --env-file other", "[]"},
		{"app-secrets: PIN", "deploy --env-file torn", "torn:2:1: write KEY=VALUE"},
		{"app-secrets: PIN", "deploy --env-file linked", "linked: the value of PIN seems to refer to a variable"},
		{"app-secrets: PIN", "deploy --env-file linked --env-file .env", `shop.PIN="1 2" []`},
		{"project: ., secret: {PIN: pin}", "deploy", "[stop: the app runs without these variables of server/a.env: DB;"},
		{"project: ., secret: {PIN: pin, DB: db}", "deploy", "[]"},
		{"secret: {PIN: pin}", "deploy", "[]"},
		{`args: ["${PIN:-}"]`, "deploy --set PIN=1", "[]"},
		{`args: ["${PIN:-}"]`, "deploy", "of .env: PIN;"},
		{`files: ".env:/.env"`, "deploy", "[]"},
		{"app-secrets: PIN, env: {PIN: a}", "deploy", "PIN is also in env or secret"},
		{"app-secrets: PIN", "deploy --env-file sealed", "dotenvx has encrypted the value of PIN;"},
		{"app-secrets: PIN", "deploy --env-file sealed --set PIN=3", `shop.PIN="3"`},
		{`env: {PIN: "${PIN}"}`, "deploy --env-file cut", "cut: a # ends the value of PIN"},
		{`env: {PIN: "${PIN}"}`, "deploy --env-file linked", "[]"},
		{`env: {PIN: "${PIN}"}`, "deploy --env-file .env", "[]"},
		{"app-secrets: PIN=1", "deploy", "takes only names"},
	} {
		t.Run(tc.settings+" "+tc.command, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.CopyFS(".", fstest.MapFS{
				".env": {Data: []byte("PIN=`1 2`# as in dotenv\nEMPTY=\n")}, "other": {Data: []byte("KEY=1")},
				"server/a.env": {Data: []byte("DB=1")}, ".env.example": {Data: []byte("A=1")}, "node_modules/.env": {Data: []byte("A=1")},
				"sealed": {Data: []byte(`PIN="encrypted:BMade/Up+=="`)}, "cut": {Data: []byte("PIN=#fff")},
				"torn": {Data: []byte("PIN=first\nsecond line")}, "linked": {Data: []byte("PIN=${OTHER}")},
				"a.yaml": {Data: []byte("{app: shop, components: {web: {module: m.js, " + tc.settings + "}}}")},
			}); err != nil {
				t.Fatal(err)
			}
			got, args := "", strings.Fields("wasmatrix "+tc.command)
			command := &cli.Command{Name: args[1], Flags: VariableFlags(), Action: func(c *cli.Context) error {
				a, err := Read(c, "a.yaml")
				if err != nil {
					return err
				}
				got = a.Components[0].Text("secret")
				for _, s := range a.secrets {
					got += fmt.Sprintf(" %s=%q ", s.name, s.value)
				}
				var texts []string
				for _, one := range a.variableCautions(c) {
					texts = append(texts, map[level]string{required: "stop: "}[one.level]+one.text)
				}
				got += fmt.Sprint(texts)
				return nil
			}}
			if err := (&cli.App{Commands: []*cli.Command{command}}).Run(args); err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

func TestValuesThatOtherToolsWouldReplaceAreNoSecrets(t *testing.T) {
	for line, want := range map[string]string{
		"A=${B}": "seems to refer", "A=x$HOME/y": "seems to refer", `A="${b:-1}"`: "seems to refer", "A=$(cat key)": "seems to refer",
		"A='${other}'": "refers to another", "A=$other": "refers to another", "A=a#b": "a # ends", "export A = a#b": "a # ends",
		"A=#b": "a # ends", "A='${B}'": "", "A=pa$word": "", "A=$2b$10$abc": "", "A='a#b'": "", "A=a #b": "", "A= #b": "", "A=1$": "",
		`A="a`: "isn't closed", `A='a' b`: "isn't closed", `A="a\"b"`: "escape", `A="a\\b"`: "escape", `A="a\tb"`: "escape",
		`A='"a'`: "", `A="a\nb"`: "", `A='a\tb'`: "", `A=a\tb`: "", `A="C:\\new"`: "escape",
	} {
		text := []byte("other=1\n" + line)
		all, err := appfile.ParseEnv(".env", text)
		if got := Misread(text, all, "A"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q and %v, want %q", line, got, err, want)
		}
	}
}
