//go:build !portable

package agent

import (
	"math"
	"testing"
	"testing/fstest"
)

// Only the top cgroup was read, which has no limit under systemd or Nomad.
func TestNodeFindsTheLimitOfItsCgroup(t *testing.T) {
	v2 := func(at string) string {
		return "30 22 0:26 / /sys/fs/cgroup" + at + " rw shared:4 - cgroup2 none rw\n"
	}
	v1 := func(top string) string {
		return "31 22 0:27 " + top + " /sys/fs/cgroup/memory rw - cgroup none rw,memory\n"
	}
	type files = map[string]string
	for name, c := range map[string]struct {
		cgroups, mounts string
		files           files
		want            uint64
	}{
		"no cgroups":               {want: math.MaxUint64},
		"no limit":                 {"0::/a", v2(""), files{"a/memory.max": "max", "b/memory.max": "1"}, math.MaxUint64},
		"container":                {"0::/", v2(""), files{"memory.max": "5"}, 5},
		"outside of the namespace": {"0::/../a", v2(""), files{"memory.max": "5"}, math.MaxUint64},
		"systemd": {"0::/system.slice/w.service", v2(""),
			files{"system.slice/w.service/memory.max": "9", "system.slice/w.service/memory.high": "7"}, 7},
		"ancestor under Nomad": {"0::/nomad.slice/share.slice/a:b.scope", v2(""),
			files{"nomad.slice/share.slice/a:b.scope/memory.max": "9", "nomad.slice/memory.max": "6"}, 6},
		"both versions": {"5:cpu,cpuacct:/b\n4:memory:/nomad/a\n0::/b", v2("/unified") + v1("/"),
			files{"memory/nomad/a/memory.limit_in_bytes": "8", "memory/b/memory.limit_in_bytes": "1"}, 8},
		"container in version 1": {`4:memory:/pods/a\x2db`, v1(`/pods/a\134x2db`),
			files{"memory/memory.limit_in_bytes": "9", "memory/memory.stat": "rss 1\nhierarchical_memory_limit 4\ntotal_rss 1"}, 4},
		"mount of another cgroup": {"4:memory:/ab", v1("/a"), files{"memory/memory.limit_in_bytes": "1"}, math.MaxUint64},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.cgroups + "\n")}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestNodeInASystemContainerReadsMeminfo(t *testing.T) {
	for text, want := range map[string]uint64{"MemTotal:        1048576 kB\nMemFree: 7 kB\n": 1 << 30, "": math.MaxUint64} {
		if got := shownMemory(fstest.MapFS{"proc/meminfo": {Data: []byte(text)}}); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}
