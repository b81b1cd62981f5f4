package projectfiles

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Tracked returns those files of a directory that Git tracks. Their names are relative, with
// slashes. Without Git or a repository, none is tracked.
func Tracked(dir string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// The repository's own settings must not start a program.
	cmd := exec.CommandContext(ctx, "git", "-c", "core.fsmonitor=", "ls-files", "-z", "--recurse-submodules")
	cmd.Dir = dir
	out, _ := cmd.Output() // the callers name the files that they leave out
	all := strings.Split(string(out), "\x00")
	slices.Sort(all)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(all, name)
		return !found
	})
}
