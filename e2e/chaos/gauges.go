package chaos

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/fact"
)

// gauge returns a metric of a node, or -1 if it has none of this name.
func (f *field) gauge(ctx context.Context, n *rig.Node, name string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.PlainHTTP()+"/metrics", http.NoBody)
	if err != nil {
		return 0, fmt.Errorf("metrics: %w", err)
	}
	resp, err := f.links[n].http.Do(req)
	if err != nil {
		return 0, fmt.Errorf("metrics: %w", err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			number, err := strconv.ParseFloat(value, 64)
			return int(number), err
		}
	}
	if err := lines.Err(); err != nil {
		return 0, fmt.Errorf("metrics: %w", err)
	}
	return -1, nil
}

// most returns the greatest value of a metric among the nodes that answer, or -1.
func (f *field) most(ctx context.Context, name string) int {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	most := -1
	for _, n := range f.nodes {
		if value, err := f.gauge(ctx, n, name); err == nil {
			most = max(most, value)
		}
	}
	return most
}

// openFiles returns a node's number of open files and sockets, or -1 if it is unknown.
func openFiles(n *rig.Node) int {
	open, err := os.ReadDir(filepath.Join("/proc", strconv.Itoa(n.PID()), "fd"))
	if err != nil {
		return -1
	}
	return len(open)
}

// DataBytes returns the size of a node's data directory.
func DataBytes(n *rig.Node) int64 { return bytesIn(n.DataDir, func(string) bool { return false }) }

// growsByDesign matches the files that are no leak: the history has each change and each deleted
// blob for days, and code stays on each node on which a guest has run.
var growsByDesign = regexp.MustCompile(`^/(blobs/..|compiled|modules|.*/history)/`)

func bytesIn(dir string, except func(path string) bool) int64 {
	var size int64
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || except(strings.TrimPrefix(path, dir)) {
			return nil //nolint:nilerr // files may disappear meanwhile
		}
		if info, err := entry.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	if err != nil {
		return -1
	}
	return size
}

// guestsOf counts the guests in a node's process, except those that serve HTTP requests. Their
// memories all have the same size, and are the only large mappings without reserved swap space
// ("nr"). It returns -1 if they can't be counted: a process and the race detector have such
// mappings.
func guestsOf(n *rig.Node) int {
	if rig.Race {
		return -1
	}
	file, err := os.Open(filepath.Join("/proc", strconv.Itoa(n.PID()), "smaps"))
	if err != nil {
		return -1
	}
	defer file.Close()
	var size, guests int64
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) == 3 && fields[0] == "Size:":
			if size, err = strconv.ParseInt(fields[1], 10, 64); err != nil {
				return -1
			}
		case len(fields) > 1 && fields[0] == "VmFlags:" && strings.Contains(lines.Text(), " nr "):
			if size<<10 > fact.ProcessMemory*3/4 {
				return -1
			}
			guests += size << 10 / guestMemory // neighbors are one mapping
		}
	}
	if lines.Err() != nil {
		return -1
	}
	return int(guests)
}

func notFound(err error) bool { return status.Code(err) == codes.NotFound }
