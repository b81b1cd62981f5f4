package ssh

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestTargetsBecomeArguments(t *testing.T) {
	for target, want := range map[string]string{
		"web":                     "-- web",
		"me@corp.example@a:2222":  "-p 2222 -- me@corp.example@a",
		"ssh://root@a:2222/":      "-p 2222 -- root@a",
		"root@2001:db8::22":       "-- root@2001:db8::22",
		"root@[2001:db8::1]":      "-- root@2001:db8::1",
		"root@[2001:db8::1]:2222": "-p 2222 -- root@2001:db8::1",

		"": "", "root@": "", "@a": "", "a:0": "", "a:ssh": "", "-v": "", "root@-v": "", "a b": "", "a,b": "", "$(id)@a": "",
	} {
		args, err := arguments(target)
		if got := strings.Join(args, " "); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q and %v, want %q", target, got, err, want)
		}
	}
}

// withPrograms puts shell scripts on the path.
func withPrograms(t *testing.T, scripts map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestTextStaysTextThroughNoisyShellsAndSudo(t *testing.T) {
	const text = "it's \"$(echo x)\" `echo y` \\n \\c %s ! * ü\n\ttwo  lines\\"
	for _, login := range []string{"sh", "fish --no-config", "tcsh -f", "zsh -f"} {
		t.Run(login, func(t *testing.T) {
			if _, err := exec.LookPath(strings.Fields(login)[0]); err != nil {
				t.Skip(err)
			}
			withPrograms(t, map[string]string{
				"ssh": `[ "$1" != -O ] || exit; for last; do :; done; printf Welcome; printf Noise >&2; exec ` + login + ` -c "$last"`,
				"id":  "echo 1000",
				"sudo": `if [ "$1" != -n ] && read -r typed && [ "$typed" = 'exit 3' ]; then shift 4; exec "$@"; fi
					echo 'a password is required' >&2; exit 1`,
			})
			s, err := Open(t.Context(), "a", func(attempt int) (string, error) { return []string{"wrong", "exit 3"}[attempt], nil })
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			var out strings.Builder
			err = s.Run(t.Context(), strings.NewReader("\x00input"), &out, `printf %s "$1"; cat`, text)
			if out.String() != text+"\x00input" {
				t.Errorf("got %q and %v", out.String(), err)
			}
			s.sudo = "" // as if sudo had stopped asking: the password must not run as a command
			if _, err := s.Output(t.Context(), "echo full >&2; false; echo more >&2"); err == nil || err.Error() != "full" {
				t.Errorf("a failed script returned %v", err)
			}
		})
	}
}

func TestLoginThatRunsNoCommandIsAnError(t *testing.T) {
	withPrograms(t, map[string]string{"ssh": "echo Please use the user admin."})
	_, err := Open(t.Context(), "root@a:22", func(int) (string, error) { return "", errors.ErrUnsupported })
	if want := "Please use the user admin; check that `ssh -p 22 root@a` gives you a shell"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
