package hosts

import (
	"bytes"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/mod/semver"

	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/deploy"
	"github.com/wasmatrix/wasmatrix/scripts"
)

const (
	// stageDir is laid out like a release archive. /tmp may be in memory, or forbid programs.
	stageDir     = "/usr/local/lib/wasmatrix-setup"
	stagedBinary = stageDir + "/wasmatrix"
)

// binary is a build of wasmatrix on the user's machine.
type binary struct {
	platform string // such as linux/amd64
	sum      string
	size     uint64
	packed   func() ([]byte, error) // with gzip
}

func readBinary(path string) (*binary, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.Read(bytes.NewReader(content))
	if err != nil || !strings.HasSuffix(info.Main.Path, "/wasmatrix") {
		return nil, fmt.Errorf("%s is not a binary of wasmatrix; if it is an archive or a package, unpack it", path)
	}
	built := map[string]string{}
	for _, s := range info.Settings {
		built[s.Key] = s.Value
	}
	return &binary{
		platform: built["GOOS"] + "/" + built["GOARCH"], sum: fmt.Sprintf("%x", sha256.Sum256(content)), size: uint64(len(content)),
		packed: sync.OnceValues(func() ([]byte, error) {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, err := w.Write(content)
			err = errors.Join(err, w.Close())
			return packed.Bytes(), err
		}),
	}, nil
}

// chooseBinaries gives each host the file for its platform. Without paths, that is this program.
func chooseBinaries(hosts []*host, paths []string) error {
	if len(paths) == 0 {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		paths = []string{self}
	}
	var all []*binary
	for _, path := range paths {
		b, err := readBinary(path)
		if err != nil {
			return err
		}
		all = append(all, b)
	}
	for _, h := range hosts {
		i := slices.IndexFunc(all, func(b *binary) bool { return b.platform == "linux/"+h.arch })
		if i < 0 {
			return fmt.Errorf("%s needs a binary for linux/%s, but %s is for %s. Build one in the source code with "+
				"`make bin/wasmatrix-linux-%[2]s`, and add `--binary bin/wasmatrix-linux-%[2]s`", h.target, h.arch, paths[0], all[0].platform)
		}
		h.source = all[i]
	}
	return nil
}

// stage copies the binary and the files for its installation to a host.
func (f *Fleet) stage(ctx context.Context, h *host) error {
	if need := 3 * h.source.size; h.room < need { // staged, installed and previous
		return fmt.Errorf("/usr/local has %s free, and the installation needs %s; make room", output.Size(h.room), output.Size(need))
	}
	h.staged = true
	receive, packed := `cp "$3" wasmatrix`, []byte(nil)
	if h.installed != h.source.sum {
		var err error
		if packed, err = h.source.packed(); err != nil {
			return err
		}
		receive = "gzip -d >wasmatrix"
		f.say(h, "copying the binary (%s)", output.Size(uint64(len(packed))))
	}
	sent := &meter{next: time.Now().Add(meterEvery), show: func(n int) { f.say(h, "copied %d%%", n*100/len(packed)) }}
	return h.shell.Run(ctx, io.TeeReader(bytes.NewReader(packed), sent), io.Discard, `
		rm -rf "$1"; mkdir -p "$1/deploy/systemd"; cd "$1"
		`+receive+`
		echo "$2  wasmatrix" | sha256sum -c; chmod 755 wasmatrix
		printf %s "$4" >install.sh; printf %s "$5" >deploy/systemd/wasmatrix.service`,
		stageDir, h.source.sum, h.binary, scripts.Install, deploy.Unit)
}

const meterEvery = 10 * time.Second

// meter counts bytes, and shows their number now and then.
type meter struct {
	n    int
	next time.Time
	show func(n int)
}

func (m *meter) Write(p []byte) (int, error) {
	if m.n += len(p); time.Now().After(m.next) {
		m.next = time.Now().Add(meterEvery)
		m.show(m.n)
	}
	return len(p), nil
}

// install runs the install script for $prefix. That script removes the files which a release lacks,
// so the licenses of an earlier installation are passed on.
const install = `cd ` + stageDir + `
	./wasmatrix man --dir man >/dev/null; mkdir -p completions
	for shell in bash zsh fish; do ./wasmatrix completion $shell >completions/wasmatrix.$shell; done
	for file in "$prefix/share/doc/wasmatrix/LICENSE" "$prefix/share/wasmatrix/THIRD_PARTY_NOTICES"; do
		if [ -f "$file" ]; then cp "$file" .; fi
	done
	sh install.sh --prefix "$prefix" --systemd . >/dev/null
	sync "$prefix/bin/wasmatrix" /etc/systemd/system/wasmatrix.service
`

// build identifies a binary on a host.
type build struct {
	version   string // a tag, or a commit
	committed string // a time in UTC, if Go has recorded it
	format    int    // of its data; 0 for the versions before 0.7
}

// formatOfOldest is the data format of version [feature.Oldest]. That version doesn't print it, but
// is the first with `app scale`.
const formatOfOldest = 7

func (h *host) buildOf(ctx context.Context, path string) (build, error) {
	out, err := h.shell.Output(ctx, h.open(path)+`version=$("$1" version); echo "$version" | awk '{ printf "%s,", $2; exit }'
		grep -a -m 1 '^build.vcs\.time=' "$1" | tr -cd 0-9; printf ,
		format=$("$1" version -o json | sed -n 's/.*"data_format": *\([0-9]*\).*/\1/p')
		if [ -z "$format" ] && "$1" app --help 2>&1 | grep '^ *scale ' >/dev/null; then format=$2; fi
		echo "$format"`, path, strconv.Itoa(formatOfOldest))
	if err != nil {
		return build{}, fmt.Errorf("the binary doesn't run: %w", err)
	}
	var b build
	b.version, out, _ = strings.Cut(out, ",")
	b.committed, out, _ = strings.Cut(out, ",")
	b.format, _ = strconv.Atoi(out) // it has only digits, or is empty
	return b, nil
}

// before reports whether b is known to be older than other.
func (b build) before(other build) bool {
	tag := func(b build) string {
		if v := "v" + strings.TrimPrefix(b.version, "v"); semver.Canonical(v) == v && semver.Prerelease(v) == "" {
			return v
		}
		return ""
	}
	switch {
	case b.format != other.format:
		return b.format < other.format
	case tag(b) != "" && tag(other) != "":
		return semver.Compare(tag(b), tag(other)) < 0
	}
	return b.committed != "" && b.committed < other.committed
}
