package debug

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/logging"
)

// bundle is a .tar.gz that is being written.
type bundle struct {
	root string // the top-level directory in the archive
	file *localfile.File

	mu     sync.Mutex // guards what follows
	zipped *gzip.Writer
	tar    *tar.Writer
	nodes  []string // the nodes that answered
	errs   []string
}

func newBundle(path, root string) (*bundle, error) {
	f, err := localfile.Create(path)
	if err != nil {
		return nil, err
	}
	b := &bundle{root: root, file: f, zipped: gzip.NewWriter(f)}
	b.tar = tar.NewWriter(b.zipped)
	return b, nil
}

// add adds a file to the archive.
func (b *bundle) add(name string, content []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addLocked(name, content)
}

func (b *bundle) addLocked(name string, content []byte) error {
	if path.Ext(name) != ".pprof" {
		content = []byte(logging.WithoutUserinfo(string(content))) // a password may be in a label, for example
	}
	header := &tar.Header{
		Typeflag: tar.TypeReg, Name: path.Join(b.root, name), Mode: 0o600, Size: int64(len(content)), ModTime: time.Now(),
	}
	if err := b.tar.WriteHeader(header); err != nil {
		return err
	}
	_, err := b.tar.Write(content)
	return err
}

func (b *bundle) addJSON(name string, v any) error {
	var content bytes.Buffer
	if err := output.JSON(&content, v); err != nil {
		return err
	}
	return b.add(name, content.Bytes())
}

// fail records what could not be collected.
func (b *bundle) fail(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.errs = append(b.errs, output.Clean(fmt.Sprintf(format, args...)))
}

// answered records a node whose files are in the archive.
func (b *bundle) answered(node string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes = append(b.nodes, node)
}

// finish writes the last files, completes the archive, and returns its size.
func (b *bundle) finish(readme string) (size int64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	errs := "no errors\n"
	if len(b.errs) > 0 {
		errs = strings.Join(b.errs, "\n") + "\n"
	}
	err = errors.Join(b.addLocked("errors.txt", []byte(errs)), b.addLocked("README.txt", []byte(readme)))
	if err = errors.Join(err, b.tar.Close(), b.zipped.Close()); err != nil {
		return 0, err
	}
	info, err := b.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), b.file.Keep()
}

// readme describes the contents of an archive.
func readme(name string, at time.Time, guestData bool) string {
	guests := "Arguments, environment and output of instances are not included (WITHHELD)."
	if guestData {
		guests = "Arguments, environment and recent output of instances ARE included, as requested. They may contain secrets."
	}
	return name + ", collected at " + at.Format(time.RFC3339) + ` by wasmatrix operator debug

` + guests + `
Passwords of providers and in URLs were removed. Names, labels, addresses and crash reasons are included.

errors.txt              what could not be collected, and which nodes did not answer
cluster/                the leader's view of the cluster
  status.json           wasmatrix status
  members.json          wasmatrix members
  raft.json             wasmatrix operator raft ls: the voters and the state of their logs
  instances.json        wasmatrix ps -a, with all fields
  providers.json        wasmatrix provider ls
  events.json           wasmatrix events
nodes/NAME/             the view of one node
  build.txt             version and libraries of the binary
  host.txt              kernel, limits, memory, pressure, free disk space
  settings.txt          settings and where each comes from
  log.txt               recent log lines, at level info or as configured
  metrics.txt           /metrics
  raft.txt              Raft state and statistics
  gossip.txt            members according to gossip
  instances.json        the agent's instance records, one per line
  goroutines.txt        goroutines, grouped by stack
  stacks.txt            all goroutines, and how long each has been waiting
  heap.pprof            memory profile: go tool pprof -top heap.pprof
  cpu.pprof             CPU profile: go tool pprof -top cpu.pprof; missing with --duration 0s
  guest-output.txt      recent output of instances; only with --with-guest-data
`
}
