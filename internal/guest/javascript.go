package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// JavaScript builds a component from a handler of HTTP requests, with StarlingMonkey as its engine.
// The source may import the packages in testdata/javascript. It returns the path of the component.
func JavaScript(tb testing.TB, file string) string {
	tb.Helper()
	path, err := BuildJavaScript(context.Background(), file)
	return must(tb, path, err)
}

// BuildJavaScript is like [JavaScript], but returns an error.
func BuildJavaScript(ctx context.Context, file string) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", file, err)
	}
	tools := filepath.Join(repo, "internal", "guest", "testdata", "javascript")
	if _, err := os.Stat(filepath.Join(tools, "node_modules")); err != nil {
		return "", fmt.Errorf("%w: building JavaScript guests needs node and npm ci in %s; run make setup to install them", err, tools)
	}
	return cachedWith("javascript", tools, file, func(_, _, out string) error {
		return run(exec.CommandContext(ctx, "node", filepath.Join(tools, "build.mjs"), file, out))
	})
}
