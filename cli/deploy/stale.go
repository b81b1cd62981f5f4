package deploy

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// BuildIfNeeded runs the build commands, unless their results are up to date. The flag --build
// decides instead if it is set. All commands run, since one may use the results of another.
func (a *Source) BuildIfNeeded(ctx context.Context, c *client.Client) error {
	var why string
	if !c.IsSet("build") {
		why = a.whyStale()
	}
	if why == "" && !c.Bool("build") {
		return nil
	}
	for _, component := range a.Builders() {
		err := a.Build(ctx, component, c.IO.Err)
		if err != nil && why != "" {
			return rpc.Errorf(rpc.InvalidRequest, "%w. It ran because %s; to deploy the files as they are, add --build=false", err, why)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// whyStale returns the first reason to run the build commands, or "".
func (a *Source) whyStale() string {
	for _, builder := range a.Builders() {
		results := a.resultsOf(builder)
		if len(results) == 0 {
			return "the app file doesn't name what it writes"
		}
		source, changed := a.newestSource(builder)
		for _, result := range results {
			switch built := oldestFile(a.Local(result)); {
			case built.IsZero():
				return result + " is missing"
			case built.Before(changed):
				return fmt.Sprintf("%s is newer than %s", source, result)
			}
		}
	}
	return ""
}

// resultsOf returns the modules and static directories that a build command writes, as the app file
// names them. It returns nil if the command also writes something else, as it must for a module
// that is source code or an installed package.
func (a *Source) resultsOf(builder appfile.Component) (results []string) {
	for _, c := range a.Components {
		if c.Text("build") != builder.Text("build") {
			continue
		}
		if a.isProgram(c) || strings.Contains(c.Text("module"), "node_modules") {
			return nil
		}
		results = slices.Concat(results, c.Get("module").Words, c.Get("static").Words)
	}
	if a.worker != nil && a.worker.Assets != nil {
		results = append(results, a.worker.Assets.Dir)
	}
	return results
}

// newestSource returns the file that a build command watches and that has changed last, relative
// to the app file.
func (a *Source) newestSource(builder appfile.Component) (source string, changed time.Time) {
	var private []string
	for _, path := range a.Private {
		if path, err := filepath.Abs(path); err == nil {
			private = append(private, path)
		}
	}
	for path := range a.SourceFiles(builder, private) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.ModTime().After(changed) {
			source, changed = path, info.ModTime()
		}
	}
	dir, _ := filepath.Abs(a.dir) // the app file was read there
	return strings.TrimPrefix(source, dir+string(filepath.Separator)), changed
}

// oldestFile returns the earliest time of modification at or below a path, or zero if there is no
// file. In a directory, one page that was edited by hand must not hide a stale stylesheet.
func oldestFile(root string) (oldest time.Time) {
	hidden := func(_ string, entry fs.DirEntry) bool { return strings.HasPrefix(entry.Name(), ".") }
	for path := range Walk([]string{root}, hidden) {
		if info, err := os.Stat(path); err == nil && (oldest.IsZero() || info.ModTime().Before(oldest)) {
			oldest = info.ModTime()
		}
	}
	return oldest
}

// markBuilt gives the modules of a build that has succeeded the current time, if they look stale.
// Tools such as make and cargo leave a module alone if no change affects it.
func (a *Source) markBuilt(builder appfile.Component) {
	_, changed := a.newestSource(builder)
	for _, result := range a.resultsOf(builder) {
		if info, err := os.Stat(a.Local(result)); err == nil && info.Mode().IsRegular() && info.ModTime().Before(changed) {
			_ = os.Chtimes(a.Local(result), time.Time{}, time.Now()) // at worst, the next deploy builds again
		}
	}
}
