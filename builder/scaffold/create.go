package scaffold

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc"
)

var (
	// optional are the files that a new repository often has. The app works without ours.
	optional = []string{".gitignore", "README.md"}
	// appFiles would be hidden by a new wasmatrix.yaml.
	appFiles = []string{"wasmatrix.yml", "spin.toml", "wrangler.jsonc", "wrangler.json", "wrangler.toml"}
)

// App describes an app that was created.
type App struct {
	Name string
	// Kept are the files that existed and were left as they are.
	Kept []string
	// Unignored has the lines that a .gitignore among these files lacks.
	Unignored []string
}

// Create writes a new app into a directory, which it creates if necessary. It never changes a file
// that exists. If it fails or ctx ends, it removes what it has created.
func (t Template) Create(ctx context.Context, dir string) (App, error) {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return App{}, fmt.Errorf("find the directory %s: %w", dir, err)
	}
	app := App{Name: appName(filepath.Base(absolute))}
	files, err := t.files(app.Name)
	if err != nil {
		return App{}, err
	}
	var taken []string
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(files)), appFiles) {
		switch _, err := os.Lstat(filepath.Join(dir, name)); {
		case err != nil: // if the file can't be created either, writing reports why
		case slices.Contains(optional, name):
			app.Kept = append(app.Kept, name)
		default:
			taken = append(taken, name)
		}
	}
	if len(taken) > 0 {
		return App{}, rpc.Errorf(rpc.InvalidRequest, "%s already has %s, so nothing was created; name a new directory, "+
			"as in `wasmatrix init my-app`", absolute, strings.Join(taken, ", "))
	}
	if theirs, err := os.ReadFile(filepath.Join(dir, ".gitignore")); err == nil {
		app.Unignored = slices.DeleteFunc(strings.Fields(string(files[".gitignore"])), func(line string) bool {
			return slices.Contains(strings.Fields(string(theirs)), line)
		})
	}
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return slices.Contains(app.Kept, name) })

	var made creation
	if err := made.writeAll(ctx, dir, files); err != nil {
		return App{}, errors.Join(fmt.Errorf("create the app in %s: %w", dir, err), made.undo())
	}
	return app, nil
}

// creation lists the files and directories that were created, in that order.
type creation []string

func (c *creation) writeAll(ctx context.Context, dir string, files map[string][]byte) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := c.write(filepath.Join(dir, name), files[name]); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (c *creation) write(path string, content []byte) error {
	if err := c.mkdir(filepath.Dir(path)); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666) //nolint:gosec // source code; the umask decides
	if err != nil {
		return err
	}
	*c = append(*c, path)
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// mkdir creates a directory and its parents, unless they exist.
func (c *creation) mkdir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := c.mkdir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o777); err != nil { //nolint:gosec // source code; the umask decides
		return err
	}
	*c = append(*c, dir)
	return nil
}

func (c *creation) undo() (err error) {
	for _, path := range slices.Backward(*c) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
