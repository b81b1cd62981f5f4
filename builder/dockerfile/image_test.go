package dockerfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/builder/compose"
)

func project(dockerfile, script string) fstest.MapFS {
	return fstest.MapFS{
		"Dockerfile": {Data: []byte(dockerfile)}, "run": {Data: []byte("#!/bin/sh\r\n" + script)},
		"lib": {Data: []byte("A=1; return; A=2")}, ".env": {Data: []byte("A=secret")},
		"a.yml": {}, "b.yml": {}, "web/page.html": {},
	}
}

func describe(i *Image) string {
	text := fmt.Sprintf("%q in %s env %v volumes %v ports %v files", i.Server.Args, i.Server.Dir, i.Server.Env, i.Volumes, i.Ports)
	for _, f := range i.Files {
		text += fmt.Sprintf(" %s%s:%s", f.Source, f.Made, f.Path)
	}
	text += "; before"
	for _, c := range i.Before {
		text += fmt.Sprintf(" %s%s", c, map[bool]string{true: "?"}[c.Missing != ""])
	}
	return text + fmt.Sprintf("; check %s; notes %v", i.CheckPath, i.Notes)
}

var dockerfiles = map[string]string{
	"FROM a\nENTRYPOINT [\"x\", \"$A\"]\nCMD [\"b c\"]":               `["x" "$A" "b c"]`,
	"FROM a\nENV A=1\nENTRYPOINT x $A ${B:-2} 'c d'\nCMD [\"lost\"]":  `["x" "1" "2" "c d"]`,
	"FROM a AS b\nCMD [\"lost\"]\nFROM b\nENTRYPOINT [\"x\"]":         `["x"]`,
	"FROM a\nCMD [\"tini\", \"--\", \"gosu\", \"me\", \"x\", \"-v\"]": `["x" "-v"]`,
	"FROM a\nWORKDIR /a\nWORKDIR b\nCMD ./x":                          `["./x"] in /a/b`,
	"FROM a\nCMD x migrate && x serve":                                "before `x migrate`;",
	"FROM a\nCMD [\"supervisord\", \"-n\"]":                           "can't follow `supervisord -n`, because",
	"FROM a\nENTRYPOINT [\"/gone.sh\"]":                               "can't follow `/gone.sh`",

	"\ufefffrom a\r\nenv A=1 \\ \r\n# why\r\n\r\n B=\"x y\"\r\n":               "map[A:1 B:x y]",
	"# escape=`\nFROM a\nENV A=1 `\n B=2":                                      "map[A:1 B:2]",
	"ARG A=1\nARG B=2\nFROM a\nARG A\nENV C=$A-$B-${D:-${A}}":                  "map[C:1--1]",
	"FROM a\nENV A one  two\nENV A=f?a=(1)&b B=$A C='$A' D=\\$A":               "map[A:f?a=(1)&b B:one  two C:$A D:$A]",
	"FROM a\nENV A=1\nFROM a\nARG P=81\nEXPOSE 5/udp $P/tcp\nVOLUME [\"/d/\"]": "map[] volumes [/d] ports [81]",

	"FROM a\nCOPY --chown=1 *.yml web /c/\nCOPY a.yml /etc": "a.yml:/c/a.yml b.yml:/c/b.yml web:/c a.yml:/etc/a.yml;",

	"FROM a\nCOPY . /s\nFROM a\nCOPY --from=0 /s/web /w\nCOPY --from=0 /s/x /y":                  "files web:/w /s/x:/y;",
	"FROM a AS B\nCOPY . /s\nRUN mkdir /o && cd /s && cp -r web /o\nFROM a\nCOPY --from=b /o /p": "files :/p web:/p/web;",
	"FROM a\nCOPY *.yml /\nRUN <<END\nmv a.yml c\nrm b.yml\nEND\nRUN echo '<<NO'":                "files a.yml:/c; before;",

	"FROM a AS release\nCMD x\nFROM release AS nightly\nCMD y\nFROM a AS upload\n":     `["x"]`,
	"FROM a AS server\nCMD x\nFROM server AS dev\nCMD y\n":                             `["x"]`,
	"FROM a\nENV P=81\nHEALTHCHECK --retries=1 CMD wget -O- localhost:$P/up || exit 1": "check /up;",

	"FROM a\nHEALTHCHECK CMD [\"x\", \"ping\"]": "the health check `x ping` is left out",

	"FROM a\nARG A=1\nCOPY *.yml /\nRUN if [ $A = 1 ]; then rm a.yml; else rm b.yml; fi": "files b.yml:/b.yml;",

	"FROM a AS web\nCMD x\nFROM a AS worker\nCMD y": `["x"]`,
	"FROM a AS b\nCMD x\nFROM a AS c\nCMD y":        "reads the stage c; for another one, such as b,",

	"":                  "has no FROM",
	"\nENV A=1":         `line 2: "ENV" comes before FROM`,
	"FROM a\nCOPY":      "has no arguments",
	"FROM a\nRUN <<END": "no line ends",

	"FROM a\nCMD printenv A || x":                    `["x"]`,
	"FROM a" + strings.Repeat("\nRUN x", maxSteps+1): "too many files or commands",
}

func TestInstructionsMeanWhatTheyMeanToDocker(t *testing.T) {
	for text, want := range dockerfiles {
		image, err := Read(project(text, ""), "Dockerfile", compose.Service{})
		got := fmt.Sprint(err)
		if err == nil {
			got = describe(image)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q:\ngot  %s\nwant %s", text, got, want)
		}
	}
}

// The list has all instructions of Docker's reference.
func TestEachInstructionIsUsedHarmlessOrNamed(t *testing.T) {
	const base, used, harmless, named = "FROM a\nARG V=1\nENV A=1\nCMD x\n", "used", "harmless", "named"
	read := func(text string) (string, []string) {
		image, err := Read(project(text+"\nENV B=$V", ""), "Dockerfile", compose.Service{})
		if err != nil {
			t.Fatal(err)
		}
		notes := image.Notes
		image.Notes = nil
		return fmt.Sprint(describe(image), image.StopSignal, len(image.Steps)), notes
	}
	without, _ := read(base)
	for line, want := range map[string]string{
		"ADD a.yml /a": used, "ARG V=2": used, "CMD y": used, "COPY a.yml /a": used, "ENTRYPOINT y": used, "ENV A=2": used,
		"EXPOSE 80": used, "FROM b\nCMD y": used, "HEALTHCHECK CMD curl localhost/up": used, "RUN make": used, "STOPSIGNAL 2": used,
		"VOLUME /data": used, "WORKDIR /app": used,

		"LABEL a=b": harmless, "MAINTAINER a": harmless, "USER node": harmless, `SHELL ["/bin/bash", "-ec"]`: harmless,

		"ONBUILD RUN make": named, `SHELL ["pwsh", "-Command"]`: named,
	} {
		got := harmless
		if with, notes := read(base + line); with != without {
			got = used
		} else if len(notes) > 0 {
			got = named
		}
		if got != want {
			t.Errorf("%s is %s, not %s", line, got, want)
		}
	}
}

const withScript = "FROM a\nCOPY run lib .env /usr/bin\nENTRYPOINT [\"run\"]\nCMD [\"b c\"]"

var scripts = map[string]string{
	"set -e\r\n: ${A:=1}; export B=2; cd /d\r\nC=3 exec x $A \"$@\"": `["x" "1" "b c"] in /d env map[B:2 C:3]`,

	`set -- x "$@"; exec su-exec $(id) "$@"`:               `["x" "b c"]`,
	`if [ $# -gt 1 ]; then exec "$@"; else exec x web; fi`: `["x" "web"]`,
	`case $1 in -*) ;; b*) shift;; esac; x "$@" z`:         `["x" "z"]`,
	`[ -f /a ] && set -- -v; [ -e "$N" ] && exit; x "$@"`:  `["x" "b c"]`,
	`main() { x; }; main`:                                  `["x"]`,
	`x & tail -f /dev/null`:                                `["x"]`,
	`y; x & nginx -g a`:                                    `["x"]`,
	`x & wait`:                                             `["x"]`,
	`x 2>&1 | tee log`:                                     `["x"]`,
	`exec 3>&1; set -e; echo >&3; eval "exec x '$1'"; y`:   `["x" "b c"]`,
	`cd "$(dirname "$0")"; . ./lib; x $A`:                  `["x" "1"] in /usr/bin`,
	`. /usr/bin/.env; x "$A"`:                              `["x" ""]`,

	`[ $(id -u) = 0 ] && exec gosu app "$0" "$@" again; x "$@"`: `["x" "b c" "again"]`,
	`until ready; do sleep 1; done; x`:                          "before `ready`;",
	`if [ ! -f /db ]; then x init; fi; x up; x`:                 "before `x init`? `x up`;",
	`mkdir -p /d/{a,b}; cp /usr/bin/lib /d/a; echo >/d/c; x`:    ":/d/a :/d/b lib:/d/a/lib /d/c:/d/c;",

	`set -eEmo errtrace; export $(cat .env); set -a; A=1; x`: `["x"] in / env map[A:1]`,

	`export A=$(date); x`:           "the variable A gets its value",
	`export A=$RANDOM; x`:           "the variable A gets its value",
	`echo KEY is unset >&2; exit 1`: `because it fails with "KEY is unset"`,
	`x & y & wait`:                  "it ends in no single program",
	`x $(cat flags)`:                "other programs compute its command",
	`x "`:                           "can't follow `run",
	`[ -O / ]; x`:                   "the interpreter failed",

	`run`:                                    "it doesn't end",
	`while :; do x; done`:                    "it doesn't end",
	`for ((;;)); do a=1; done`:               "it doesn't end",
	`for ((;;)); do >x; done`:                "it doesn't end",
	`a=xx; ` + strings.Repeat(`a=$a$a `, 40): "it doesn't end",
	`a=(x); ` + strings.Repeat(`a=(${a[@]} ${a[@]}) `, 40) + "; x": `["x"]`,
	`a=xx; export ` + strings.Repeat(`a=$a$a `, 40):                "it doesn't end",
	`f() { f | f & }; f`:           "it doesn't end",
	`while a=x$a$a; do b=; done`:   "it doesn't end",
	`a='command eval $a'; eval $a`: "maximum nesting level exceeded",
	`a=xx; : ${b:=$a$a$a$a$a$a$a$a}${c:=$b$b$b$b$b$b$b$b}${d:=$c$c$c$c$c$c$c$c}` +
		`${e:=$d$d$d$d$d$d$d$d}${f:=$e$e$e}${g:=$f$f}`: "it doesn't end",
}

func TestEntrypointScriptIsFollowedOrNamed(t *testing.T) {
	for script, want := range scripts {
		image, err := Read(project(withScript, script), "Dockerfile", compose.Service{})
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(image); !strings.Contains(got, want) {
			t.Errorf("%q:\ngot  %s\nwant %s", script, got, want)
		}
	}
}

func TestScriptsReachNoRealFileOrProgram(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("REAL", "leak")
	if err := os.WriteFile(filepath.Join(dir, "real"), []byte("leak"), 0o700); err != nil {
		t.Fatal(err)
	}
	script := strings.ReplaceAll(`touch D/a; /bin/touch D/b; echo >D/c; echo >D/sh-interp-d; mkdir D/e; rm D/real; cat <(echo)
		command eval 'echo >D/f'; trap 'touch D/g' EXIT; read v <D/real; [ -x D/real ] && v=leak
		export A="$v $(<D/real) $REAL" B="$(echo D/r*)"; x "$REAL" D/r*`, "D/", dir+"/")
	image, err := Read(project(withScript, script), "Dockerfile", compose.Service{})
	if err != nil {
		t.Fatal(err)
	}
	if got := describe(image); strings.Contains(got, "leak") || !strings.Contains(got, `"" "`+dir+`/r*"]`) {
		t.Errorf("got %s", got)
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 || entries[0].Name() != "real" {
		t.Errorf("the directory has %v", entries)
	}
}

func FuzzRead(f *testing.F) {
	for text := range dockerfiles {
		f.Add(text, "")
	}
	for script := range scripts {
		f.Add(withScript, script)
	}
	f.Add("FROM a AS b\nCOPY . /s\nRUN cd /s && npm run build -- /s/a\nFROM a\nCOPY --from=b /s/dist /w\n", "")
	f.Fuzz(func(t *testing.T, text, script string) {
		files := project(text, script)
		files["package.json"] = &fstest.MapFile{}
		image, err := Read(files, "Dockerfile", compose.Service{})
		if err != nil {
			return
		}
		for _, step := range image.Steps {
			step.Copies()
		}
		for _, file := range image.Files {
			if strings.HasPrefix(file.Source, "/") || strings.HasPrefix(file.Source+"/", "../") {
				t.Errorf("%s is outside of the project", file.Source)
			}
		}
	})
}
