//go:build !portable

package agent

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// HostMemory returns the memory that the node may use in bytes: that of the host, or the limit of
// the node's cgroup or container.
func HostMemory() (uint64, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, fmt.Errorf("sysinfo: %w", err)
	}
	total := uint64(info.Totalram) * uint64(info.Unit) //nolint:unconvert // 32 bits on some platforms
	root := os.DirFS("/")
	return min(total, cgroupLimit(root), shownMemory(root)), nil
}

// shownMemory returns the memory according to /proc/meminfo, or MaxUint64. A system container, as
// of LXC or Proxmox, shows its limit only there: its own cgroup is hidden, and sysinfo describes
// the whole machine.
func shownMemory(root fs.FS) uint64 {
	var kib uint64
	text, _ := fs.ReadFile(root, "proc/meminfo") // a sandbox may hide it
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kib); err != nil || kib == 0 {
		return math.MaxUint64
	}
	return kib << 10
}

// cgroupLimit returns the lowest memory limit of this process's cgroups and their ancestors, or
// MaxUint64. A host may have cgroups of both versions.
func cgroupLimit(root fs.FS) uint64 {
	read := func(dir, name string) string {
		raw, _ := fs.ReadFile(root, path.Join(".", dir, name)) // which files exist depends on the version and the controllers
		return string(raw)
	}
	limit := uint64(math.MaxUint64)
	for _, dir := range cgroupDirs(read("proc/self", "cgroup"), read("proc/self", "mountinfo")) {
		// Version 1 also tells the limit of ancestors that a container can't see.
		_, inherited, _ := strings.Cut(read(dir, "memory.stat"), "hierarchical_memory_limit ")
		// Above memory.high, the kernel slows a process down until it is of no use.
		for _, text := range []string{
			read(dir, "memory.max"), read(dir, "memory.high"), read(dir, "memory.limit_in_bytes"), inherited,
		} {
			line, _, _ := strings.Cut(text, "\n")
			if n, err := strconv.ParseUint(line, 10, 64); err == nil { // "max" means no limit
				limit = min(limit, n)
			}
		}
	}
	return limit
}

// cgroupDirs returns the directories of a process's memory cgroups, and of their visible ancestors.
func cgroupDirs(cgroups, mountinfo string) (dirs []string) {
	hasMemory := func(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }
	own := map[string]string{} // by type of file system
	for line := range strings.SplitSeq(cgroups, "\n") {
		switch f := strings.SplitN(line, ":", 3); { // number, controllers, path
		case len(f) < 3:
		case f[1] == "":
			own["cgroup2"] = f[2]
		case hasMemory(f[1]):
			own["cgroup"] = f[2]
		}
	}
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`).Replace
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(system) < 3 || own[system[0]] == "" || system[0] == "cgroup" && !hasMemory(system[2]) {
			continue
		}
		top, at := unescape(mount[3]), unescape(mount[4])
		below, inside := strings.CutPrefix(own[system[0]]+"/", strings.TrimSuffix(top, "/")+"/")
		if !inside || strings.HasPrefix(below, "../") {
			continue
		}
		for below = path.Clean("/" + below); below != "/"; below = path.Dir(below) {
			dirs = append(dirs, at+below)
		}
		dirs = append(dirs, at)
	}
	return dirs
}
