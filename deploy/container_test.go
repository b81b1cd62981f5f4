//go:build all

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// image is the configuration in the last stage of a Dockerfile.
type image struct {
	copies      [][2]string // source in the build stage, destination
	env         []string
	user        string
	entrypoint  []string
	healthcheck []string
}

func TestBothDockerfilesBuildTheSameImage(t *testing.T) {
	source, release := lastStage(t, "container/Dockerfile"), lastStage(t, "container/Dockerfile.release")
	if source != release {
		t.Errorf("the last stages differ. Dockerfile:\n%s\nDockerfile.release:\n%s", source, release)
	}
	want := regexp.MustCompile(`(?m)^toolchain go(\d+\.\d+)`).FindStringSubmatch(read(t, "../go.mod"))[1]
	if content := read(t, "container/Dockerfile"); !strings.Contains(content, "FROM golang:"+want+" AS build") {
		t.Errorf("the Dockerfile doesn't use Go %s, which go.mod names", want)
	}
}

// Test the image without a container engine: run the node in a chroot that contains only the copied
// files, with the image's user and environment. That is stricter than a container, which also has
// /proc, /dev and /etc/hosts.
func TestNodeRunsWithOnlyTheFilesInTheImage(t *testing.T) {
	archive := released(t, "wasmatrix_*_linux_amd64.tar.gz")
	if os.Geteuid() != 0 {
		t.Skip("needs root for chroot")
	}
	built := parseImage(t, lastStage(t, "container/Dockerfile"))
	root := t.TempDir()
	var uid, gid uint32
	if _, err := fmt.Sscanf(built.user, "%d:%d", &uid, &gid); err != nil || uid == 0 {
		t.Fatalf("USER %q: must be a numeric uid:gid other than root", built.user)
	}
	for _, c := range built.copies {
		to := filepath.Join(root, c[1])
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			t.Fatal(err)
		}
		switch c[0] {
		case "/image/wasmatrix", "/image/LICENSE", "/image/THIRD_PARTY_NOTICES":
			unpack(t, archive, to)
		case "/image/data":
			if err := errors.Join(os.Mkdir(to, 0o700), os.Chown(to, int(uid), int(gid))); err != nil {
				t.Fatal(err)
			}
		case "/etc/ssl/certs/ca-certificates.crt": // not needed in this test
		default:
			t.Errorf("COPY %s: unknown to this test", c[0])
		}
	}
	ip := fmt.Sprintf("127.%d.77.1", 64+os.Getpid()%128)
	in := func(ctx context.Context, words ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Dir = "/"
		cmd.Env = append(slices.Clone(built.env), "WASMATRIX_BIND="+ip)
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: uid, Gid: gid}}
		return cmd
	}
	printsNotices(t, in(t.Context(), "/wasmatrix", "licenses"), filepath.Join(root, "wasmatrix"))
	node := in(t.Context(), append(built.entrypoint, "agent", "--name", "scratch")...)
	var log strings.Builder
	node.Stdout, node.Stderr = &log, &log
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- node.Wait() }()
	defer func() {
		_ = node.Process.Kill()
		if t.Failed() {
			t.Logf("log of the node:\n%s", log.String())
		}
	}()
	rig.Wait(t, "the HEALTHCHECK to succeed", 30*time.Second, func() error {
		said, err := in(t.Context(), built.healthcheck...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	})
	// Running a guest exercises the compilation cache, the journal and the module store.
	module := filepath.Join(root, "guest.wasm")
	write(t, module, read(t, guest.Actor(t)))
	if err := os.Chmod(module, 0o644); err != nil {
		t.Fatal(err)
	}
	run := in(t.Context(), "/wasmatrix", "run", "--timeout", "30s", "/guest.wasm", "--", "forever")
	if output, err := run.CombinedOutput(); err != nil {
		t.Errorf("run: %v\n%s", err, output)
	}
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("after SIGTERM, the node exited with %v", err)
	}
}

// lastStage returns the last stage of a Dockerfile.
func lastStage(t *testing.T, file string) string {
	t.Helper()
	content := read(t, file)
	_, stage, found := strings.Cut(content, "\nFROM scratch\n")
	if !found || len(regexp.MustCompile(`(?m)^FROM `).FindAllString(content, -1)) != 2 {
		t.Fatalf("%s: want two stages, the last one FROM scratch", file)
	}
	return stage
}

func parseImage(t *testing.T, stage string) image {
	t.Helper()
	var i image
	for line := range strings.Lines(stage) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "COPY":
			words := slices.DeleteFunc(strings.Fields(rest), func(w string) bool { return strings.HasPrefix(w, "--") })
			i.copies = append(i.copies, [2]string{words[0], words[1]})
		case "ENV":
			i.env = append(i.env, rest)
		case "USER":
			i.user = rest
		case "ENTRYPOINT":
			i.entrypoint = execForm(t, rest)
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD ")
			i.healthcheck = execForm(t, command)
		case "", "#", "VOLUME", "EXPOSE", "STOPSIGNAL", "CMD":
		default:
			t.Errorf("unexpected instruction: %s", line)
		}
	}
	return i
}

// execForm parses a command in exec form.
func execForm(t *testing.T, raw string) []string {
	t.Helper()
	var words []string
	if err := json.Unmarshal([]byte(raw), &words); err != nil || len(words) == 0 {
		t.Fatalf("%q is not in exec form, but the image has no shell: %v", raw, err)
	}
	return words
}

// unpack extracts the file with the same name from a release archive.
func unpack(t *testing.T, archive, to string) {
	t.Helper()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("tar", "-xzOf", archive, strings.TrimSuffix(filepath.Base(archive), ".tar.gz")+"/"+filepath.Base(to))
	cmd.Stdout = out
	if err := errors.Join(cmd.Run(), out.Close()); err != nil {
		t.Fatal(err)
	}
}
