package disk

import (
	"context"
	"syscall"
)

// UsageWithContext is how most programs reach Statfs. For WASI, gopsutil only returns an error.
func UsageWithContext(_ context.Context, path string) (*UsageStat, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return nil, err
	}
	percent := func(free, all uint64) float64 { return 100 * float64(all-free) / float64(max(all, 1)) }
	block := uint64(st.Bsize)
	return &UsageStat{
		Path: path, Total: st.Blocks * block, Free: st.Bfree * block, Used: (st.Blocks - st.Bfree) * block,
		InodesTotal: st.Files, InodesFree: st.Ffree, InodesUsed: st.Files - st.Ffree,
		UsedPercent: percent(st.Bfree, st.Blocks), InodesUsedPercent: percent(st.Ffree, st.Files),
	}, nil
}
