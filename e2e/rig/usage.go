package rig

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// RSS returns the process's resident memory in bytes.
func (n *Node) RSS() (uint64, error) {
	raw, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(n.PID()), "statm"))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(raw))
	if len(fields) < 2 {
		return 0, fmt.Errorf("invalid statm of %s: %q", n.Name, raw)
	}
	pages, err := strconv.ParseUint(fields[1], 10, 64)
	return pages * uint64(os.Getpagesize()), err
}

// Memory is the memory of a node and its compilers, in bytes.
type Memory struct {
	PSS       uint64 // counts a page once however many guests or processes share it
	Anonymous uint64 // not backed by a file, so the kernel can't drop it
	Compilers uint64 // the compilers' part of PSS
	// CompilersAnonymous is the compilers' part of Anonymous.
	CompilersAnonymous uint64
}

// Memory returns the memory of the node's process and its children, which are the compilers.
func (n *Node) Memory() (Memory, error) { return MemoryOf(n.PID()) }

// MemoryOf is like [Node.Memory], for any process.
func MemoryOf(pid int) (Memory, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return Memory{}, err
	}
	own, err := process.ProcSMapsRollup()
	if err != nil {
		return Memory{}, err
	}
	m, err := ofChildren(pid)
	m.PSS, m.Anonymous = m.PSS+own.Pss, m.Anonymous+own.Anonymous
	return m, err
}

// CompilersPSS returns only that part of [Node.Memory]. It is cheap however large the node is.
func (n *Node) CompilersPSS() (uint64, error) {
	m, err := ofChildren(n.PID())
	return m.PSS, err
}

func ofChildren(pid int) (m Memory, err error) {
	children, err := ofThreads(pid, "children")
	if err != nil {
		return Memory{}, err
	}
	for child := range strings.FieldsSeq(strings.Join(children, " ")) {
		if err := unlessGone(m.addChild(child)); err != nil {
			return Memory{}, err
		}
	}
	return m, nil
}

func (m *Memory) addChild(id string) error {
	pid, err := strconv.Atoi(id)
	if err != nil {
		return err
	}
	child, err := procfs.NewProc(pid)
	if err != nil {
		return err
	}
	const beforeExec = 0x40 // PF_FORKNOEXEC: the child still shows its parent's memory
	if stat, err := child.Stat(); err != nil || stat.Flags&beforeExec != 0 {
		return err
	}
	sum, err := child.ProcSMapsRollup()
	m.PSS, m.Anonymous, m.Compilers = m.PSS+sum.Pss, m.Anonymous+sum.Anonymous, m.Compilers+sum.Pss
	m.CompilersAnonymous += sum.Anonymous
	return err
}

// unlessGone returns nil if an error only says that a process, or its system call, has ended.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}

// CPUTime returns the CPU time used by the process's threads. It reads the scheduler's statistics,
// because /proc/PID/stat is inaccurate for processes that often run for a very short time.
func (n *Node) CPUTime() (time.Duration, error) { return CPUTime(n.PID()) }

// CPUTime is like [Node.CPUTime], for any process.
func CPUTime(pid int) (time.Duration, error) {
	files, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", "schedstat"))
	if err != nil {
		return 0, err
	}
	if len(files) == 0 {
		return 0, fmt.Errorf("process %d has no threads in /proc", pid)
	}
	var used time.Duration
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // a thread that has just exited
		}
		if err != nil {
			return 0, err
		}
		var ns int64
		if _, err := fmt.Sscan(string(raw), &ns); err != nil {
			return 0, fmt.Errorf("invalid %s: %q", file, raw)
		}
		used += time.Duration(ns)
	}
	return used, nil
}

// Connections returns the number of the process's open TCP connections.
func (n *Node) Connections() (int, error) {
	proc, err := procfs.NewProc(n.PID())
	if err != nil {
		return 0, err
	}
	files, err := proc.FileDescriptorTargets()
	if err != nil {
		return 0, err
	}
	network, err := procfs.NewFS(filepath.Join("/proc", strconv.Itoa(n.PID()))) // for nodes in a namespace
	if err != nil {
		return 0, err
	}
	sockets, err := network.NetTCP() //nolint:staticcheck // its replacement needs a socket in the namespace
	if err != nil {
		return 0, err
	}
	const established = 1
	count := 0
	for _, s := range sockets {
		if s.St == established && slices.Contains(files, fmt.Sprintf("socket:[%d]", s.Inode)) {
			count++
		}
	}
	return count, nil
}

// Metric returns the value of a metric, for example wasmatrix_instances{status="running"}, or 0 if
// it doesn't exist.
func (n *Node) Metric(series string) (value float64, err error) {
	client := http.Client{Timeout: 5 * time.Second, Transport: n.transport()}
	resp, err := client.Get(n.PlainHTTP() + "/metrics")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, resp.Body.Close()) }()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the metrics of %s: %s", n.Name, resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), series+" "); ok {
			return strconv.ParseFloat(text, 64)
		}
	}
	return 0, lines.Err()
}

// transport opens a connection for each request. It does so on the node's host, because the node's
// address may exist only in its network namespace.
func (n *Node) transport() *http.Transport {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.Dial(ctx, address) }
	return &http.Transport{DialContext: dial, DisableKeepAlives: true}
}

// ofThreads returns the content of a /proc file for each thread of a process.
func ofThreads(pid int, file string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", file))
	if err != nil || len(paths) == 0 {
		return nil, errors.Join(err, fmt.Errorf("process %d has no threads in /proc", pid))
	}
	var all []string
	for _, path := range paths {
		raw, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // a thread that just ended
		}
		if err != nil {
			return nil, err
		}
		all = append(all, string(raw))
	}
	return all, nil
}
