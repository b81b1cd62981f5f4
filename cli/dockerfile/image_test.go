package dockerfile

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func project(dockerfile, script string) fstest.MapFS {
	return fstest.MapFS{
		"Dockerfile": {Data: []byte(dockerfile)}, "run": {Data: []byte("#!/bin/sh\r\n" + script)},
		"a.yml": {}, "b.yml": {}, "web/page.html": {},
	}
}

func describe(i *Image) string {
	text := fmt.Sprintf("%s %q in %s env %v volumes %v ports %v files", i.Program, i.Args, i.Workdir, i.Env, i.Volumes, i.Ports)
	for _, f := range i.Files {
		text += fmt.Sprintf(" %s%s:%s", f.Source, f.Made, f.Path)
	}
	return text + fmt.Sprintf("; notes %v", i.Notes)
}

var dockerfiles = map[string]string{
	"FROM a\nENTRYPOINT [\"x\", \"$A\"]\nCMD [\"b c\"]":               `x ["$A" "b c"]`,
	"FROM a\nENV A=1\nENTRYPOINT x $A ${B:-2} 'c d'\nCMD [\"lost\"]":  `x ["1" "2" "c d"]`,
	"FROM a AS b\nCMD [\"lost\"]\nFROM b\nENTRYPOINT [\"x\"]":         `x []`,
	"FROM a\nCMD [\"tini\", \"--\", \"gosu\", \"me\", \"x\", \"-v\"]": `x ["-v"]`,
	"FROM a\nWORKDIR /a\nWORKDIR b\nCMD ./x":                          `/a/b/x [] in /a/b`,
	"FROM a\nCMD x migrate && x serve":                                "left out: `x migrate`",
	"FROM a\nCMD [\"supervisord\", \"-n\"]":                           "can't follow the command `supervisord -n`",
	"FROM a\nENTRYPOINT [\"/gone.sh\"]":                               "can't follow /gone.sh",

	"\ufefffrom a\r\nenv A=1 \\ \r\n# why\r\n\r\n B=\"x y\"\r\n":               "map[A:1 B:x y]",
	"# escape=`\nFROM a\nENV A=1 `\n B=2":                                      "map[A:1 B:2]",
	"ARG A=1\nARG B=2\nFROM a\nARG A\nENV C=$A-$B-${D:-${A}}":                  "map[C:1--1]",
	"FROM a\nENV A one  two\nENV A=f?a=(1)&b B=$A C='$A' D=\\$A":               "map[A:f?a=(1)&b B:one  two C:$A D:$A]",
	"FROM a\nENV A=1\nFROM a\nARG P=81\nEXPOSE 5/udp $P/tcp\nVOLUME [\"/d/\"]": "map[] volumes [/d] ports [81]",

	"FROM a\nCOPY --chown=1 *.yml web /c/\nCOPY a.yml /etc": "a.yml:/c/a.yml b.yml:/c/b.yml web:/c a.yml:/etc/a.yml;",

	"FROM a\nCOPY . /s\nFROM a\nCOPY --from=0 /s/web /w\nCOPY --from=0 /s/x /y":                  "files web:/w /s/x:/y;",
	"FROM a AS B\nCOPY . /s\nRUN mkdir /o && cd /s && cp -r web /o\nFROM a\nCOPY --from=b /o /p": "files :/p web:/p/web;",
	"FROM a\nCOPY *.yml /\nRUN <<END\nmv a.yml c\nrm b.yml\nEND\nRUN echo '<<NO'":                "files a.yml:/c; notes []",

	"":                  "has no FROM",
	"\nENV A=1":         `line 2: "ENV" comes before FROM`,
	"FROM a\nCOPY":      "has no arguments",
	"FROM a\nRUN <<END": "no line ends",
}

func TestInstructionsMeanWhatTheyMeanToDocker(t *testing.T) {
	for text, want := range dockerfiles {
		image, err := Read(project(text, ""), "Dockerfile")
		got := fmt.Sprint(err)
		if err == nil {
			got = describe(image)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q:\ngot  %s\nwant %s", text, got, want)
		}
	}
}

const withScript = "FROM a\nCOPY run /usr/bin\nENTRYPOINT [\"run\"]\nCMD [\"b c\"]"

var scripts = map[string]string{
	"set -e\r\n: ${A:=1}; export B=2; cd /d\r\nC=3 exec x $A \"$@\"": `x ["1" "b c"] in /d env map[B:2 C:3]`,

	`set -- x "$@"; exec su-exec $(id) "$@"`: `x ["b c"]`,
	`export A=$(date); x`:                    "the variable A gets its value",
	`[ -f a ] && set -- -v; x "$@"`:          "can't follow run",
	`if a; then exec x; else exec y; fi`:     "can't follow run",
	`x & wait`:                               "can't follow run",
	`main() { x; }; main`:                    "can't follow run",
	`x $(cat flags)`:                         "can't follow run",
	`run`:                                    "can't follow run",
	`x "`:                                    "can't follow run",
}

func TestEntrypointScriptIsFollowedOrNamed(t *testing.T) {
	for script, want := range scripts {
		image, err := Read(project(withScript, script), "Dockerfile")
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(image); !strings.Contains(got, want) {
			t.Errorf("%q:\ngot  %s\nwant %s", script, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for text := range dockerfiles {
		f.Add(text, "")
	}
	for script := range scripts {
		f.Add(withScript, script)
	}
	f.Fuzz(func(t *testing.T, text, script string) {
		image, err := Read(project(text, script), "Dockerfile")
		if err != nil {
			return
		}
		for _, file := range image.Files {
			if strings.HasPrefix(file.Source, "/") || strings.HasPrefix(file.Source+"/", "../") {
				t.Errorf("%s is outside of the project", file.Source)
			}
		}
	})
}
