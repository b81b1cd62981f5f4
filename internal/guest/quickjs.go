package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// QuickJS builds a component with QuickJS as its engine. The directory has the program, guest.js,
// and its imports and exports, guest.wit. It returns the path of the component.
func QuickJS(tb testing.TB, dir string) string {
	tb.Helper()
	path, err := BuildQuickJS(context.Background(), dir)
	return must(tb, path, err)
}

// BuildQuickJS is like [QuickJS], but returns an error. Few programs need the compiler, so the
// first call installs it.
func BuildQuickJS(ctx context.Context, dir string) (string, error) {
	return buildQuickJS(ctx, dir, "--sync")
}

// AsyncQuickJS is like [QuickJS], for programs with asynchronous imports or exports.
func AsyncQuickJS(tb testing.TB, dir string) string {
	tb.Helper()
	path, err := buildQuickJS(context.Background(), dir)
	return must(tb, path, err)
}

func buildQuickJS(ctx context.Context, dir string, flags ...string) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", dir, err)
	}
	testdata := filepath.Join(repo, "internal", "guest", "testdata")
	tools := filepath.Join(testdata, "quickjs")
	if _, err := os.Stat(filepath.Join(tools, "node_modules")); err != nil {
		install := exec.CommandContext(ctx, "npm", "ci", "--no-audit", "--no-fund", "--loglevel", "error")
		install.Dir = tools
		if err := run(install); err != nil {
			return "", err
		}
	}
	interfaces := filepath.Join(testdata, "wasmtools", "node_modules", "@bytecodealliance", "jco", "lib", "wit", "builtin", "0.2.12")
	return cachedWith("quickjs", tools, dir, func(tmp, _, out string) error {
		dir, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		wit := filepath.Join(tmp, "wit")
		if err := os.Mkdir(wit, 0o700); err != nil {
			return err
		}
		for from, to := range map[string]string{interfaces: "deps", filepath.Join(dir, "guest.wit"): "guest.wit"} {
			if err := os.Symlink(from, filepath.Join(wit, to)); err != nil {
				return err
			}
		}
		return run(exec.CommandContext(ctx, filepath.Join(tools, "node_modules", ".bin", "componentize-qjs"),
			append(flags, "--wit", wit, "--js", filepath.Join(dir, "guest.js"), "--output", out)...))
	})
}
