package deploy

import (
	"context"
	"os"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
)

// fileOrImage returns the path of a module of the app file, or the name of its image with the
// scheme. So files in the working directory don't decide what it is.
func (a *Source) fileOrImage(module string) string {
	if _, err := os.Lstat(a.Local(module)); err == nil || !oci.HasForm(module) {
		return a.Local(module)
	}
	return oci.Scheme + strings.TrimPrefix(module, oci.Scheme)
}

// isImage reports whether [Source.fileOrImage] has returned an image.
func isImage(module string) bool { return strings.HasPrefix(module, oci.Scheme) }

// addImage pulls the module of a component, and records where it came from.
func (r *Resolved) addImage(ctx context.Context, c *client.Client, req *spec.Request) error {
	file := r.modules[req.Module]
	if file == nil {
		var err error
		if file, err = upload.Pull(ctx, c, req.Module); err != nil {
			return err
		}
		r.modules[req.Module] = file
	}
	req.Spec.ModuleHash, req.Spec.Origin = file.Hash, file.Origin()
	return file.CheckContainer(req)
}
