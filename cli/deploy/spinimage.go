package deploy

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/spin"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Limits of the files that the components of an image get together. An image has each content
// once, but may name it any number of times.
const (
	maxImageBytes = 1 << 30
	maxImageFiles = 100_000
)

// spinImage is a Spin app in a registry.
type spinImage struct {
	*oci.Image

	files map[string][]spin.LockedFile // by the id of Spin's component
}

// Open reads the app that the argument of deploy names: an image, or else what [Find] returns.
func Open(ctx context.Context, c *client.Client, given string) (*Source, error) {
	if !oci.Is(given) {
		return Read(c.Context, Find(given))
	}
	a := &Source{dir: ".", preview: previewFrom(c.Context)}
	set, err := a.readVariables(c.Context)
	if err != nil {
		return nil, err
	}
	image, err := upload.FindImage(ctx, c, given)
	if err != nil {
		return nil, err
	}
	if !image.IsSpinApp() {
		return nil, usage.Errorf(c.Context, "%s is not a Spin app; start its module with `wasmatrix run %[1]s`, "+
			"or name the image as a `module` in an app file", given)
	}
	text, err := image.LockedApp(ctx)
	if err != nil {
		return nil, err
	}
	opts := a.spinOptions(set)
	app, err := spin.ParseLocked(strings.TrimPrefix(given, oci.Scheme), text, opts)
	if err == nil {
		err = a.takeSpin(app.App, set)
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	a.image, a.Unused = &spinImage{image, app.Files}, slices.Sorted(maps.Keys(set))
	return a, nil
}

// filesOf returns the files that a component gets from the image.
func (a *Source) filesOf(component string) []spin.LockedFile {
	return a.image.files[a.origin(component).ID.Value]
}

// pullSpinImage puts the content of the components into a temporary directory.
func (r *Resolved) pullSpinImage(ctx context.Context, c *client.Client) (err error) {
	wanted, inline, err := r.source.wantedContent(ctx, c)
	if err != nil {
		return err
	}
	if r.pulledDir, err = os.MkdirTemp("", "wasmatrix-image-*"); err != nil {
		return fmt.Errorf("pull %s: %w", r.source.image, err)
	}
	progress := c.IO.Progress()
	r.pulled, err = r.source.image.Extract(ctx, wanted, r.pulledDir, upload.Transfer(progress, "pulling "+r.source.image.Name()))
	if progress.End(); err != nil {
		return err
	}
	for sum, content := range inline {
		r.pulled[sum] = filepath.Join(r.pulledDir, strings.TrimPrefix(sum, upload.HashPrefix))
		if err := os.WriteFile(r.pulled[sum], content, 0o600); err != nil {
			return fmt.Errorf("pull %s: %w", r.source.image, err)
		}
	}
	return r.checkPulledFiles()
}

// wantedContent returns the digests to get from the layers, and the content that needs no layer.
// It leaves out the modules that the cluster stores already.
func (a *Source) wantedContent(ctx context.Context, c *client.Client) (wanted []string, inline map[string][]byte, err error) {
	inline, count := map[string][]byte{}, 0
	for _, component := range a.Components {
		module := component.Text("module")
		if !a.image.HasLayer(module) {
			return nil, nil, rejectAt(component.Place, "the image lacks the module %s; push the app again", module)
		}
		stat, err := client.Ask(ctx, c, c.Modules.StatModule, &pb.StatModuleRequest{ModuleHash: module})
		if err != nil {
			return nil, nil, err
		}
		if !stat.GetPresent() {
			wanted = append(wanted, module)
		}
		files := a.filesOf(component.Name)
		if count += len(files); count > maxImageFiles {
			return nil, nil, rejectAt(component.Place, "the components and schedules have more than %d files together; "+
				"leave some out with exclude_files", maxImageFiles)
		}
		for _, f := range files {
			if f.Inline != nil {
				inline[f.Digest] = f.Inline
			} else {
				wanted = append(wanted, f.Digest)
			}
		}
	}
	return wanted, inline, nil
}

// checkPulledFiles returns an error if files are missing or too large, before any is copied.
func (r *Resolved) checkPulledFiles() error {
	total := int64(0)
	for _, component := range r.source.Components {
		size := int64(0)
		for _, f := range r.source.filesOf(component.Name) {
			if r.pulled[f.Digest] == "" {
				return rejectAt(component.Place, "the image lacks the content of the file %.80q; push the app again", f.Path)
			}
			info, err := os.Stat(r.pulled[f.Digest])
			if err != nil {
				return fmt.Errorf("pull %s: %w", r.source.image, err)
			}
			size += info.Size()
		}
		if total += size; size > upload.MaxModule || total > maxImageBytes {
			return rejectAt(component.Place, "the files exceed %s for one component, or %s for all; leave some out with exclude_files",
				output.Size(upload.MaxModule), output.Size(maxImageBytes))
		}
	}
	return nil
}

// addFromImage is like add for a component of a Spin app that has been pulled.
func (r *Resolved) addFromImage(ctx context.Context, c *client.Client, one appComponent) error {
	req, module := one.request, one.Text("module")
	if path := r.pulled[module]; path != "" && r.modules[module] == nil {
		file, err := upload.OpenModule(path)
		if err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "%s", strings.ReplaceAll(err.Error(), path, "the module"))
		}
		file.Shown, r.modules[module] = one.Name, file
	}
	req.Module, req.Spec.ModuleHash = "", module
	req.Spec.Origin = &pb.Origin{Image: r.source.image.String(), ModuleHash: module}
	files := map[string]string{}
	for _, f := range r.source.filesOf(one.Name) {
		files["/"+f.Path] = r.pulled[f.Digest]
	}
	if len(files) == 0 {
		return r.add(ctx, c, one)
	}
	dir := filepath.Join(r.pulledDir, "files-of-"+one.Name)
	defer func() { _ = os.RemoveAll(dir) }() // it only has copies
	if err := copyFiles(dir, files); err != nil {
		return appfile.Problems{{Place: one.Place, Message: "files: " + err.Error()}}
	}
	req.Directories = []spec.Directory{{Dir: dir, Path: "/"}}
	return r.add(ctx, c, one)
}

func rejectAt(at appfile.Place, format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, "%w", appfile.Problems{{Place: at, Message: fmt.Sprintf(format, args...)}})
}
