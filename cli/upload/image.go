package upload

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime"
)

// registryPatience is how long a registry may make no progress, unless --timeout is set.
const registryPatience = 30 * time.Second

// registries is what one command knows about images. dev deploys again and again, and keeps the
// digests that it began with.
type registries struct {
	*oci.Client

	said map[string]bool
}

func registriesOf(c *cli.Context) *registries {
	if known, ok := c.App.Metadata["registries"].(*registries); ok {
		return known
	}
	config := oci.Config{Patience: registryPatience}
	if c.IsSet("timeout") {
		config.Patience = c.Duration("timeout")
	}
	if cache, err := os.UserCacheDir(); err == nil { // without one, each command downloads again
		config.CacheDir = filepath.Join(cache, "wasmatrix", "images")
	}
	r := &registries{Client: oci.New(config), said: map[string]bool{}}
	c.App.Metadata["registries"] = r
	return r
}

// remark tells the user something once.
func (r *registries) remark(user output.IO, text string) {
	if !r.said[text] {
		r.said[text] = true
		user.Remark("%s", text)
	}
}

// FindImage resolves the name of an image, and tells the user the digest of a tag.
func FindImage(ctx context.Context, c *client.Client, name string) (*oci.Image, error) {
	ref, err := oci.Parse(name)
	if err != nil {
		return nil, err
	}
	r := registriesOf(c.Context)
	image, err := r.Resolve(ctx, ref)
	if err == nil && ref.Digest == "" {
		r.remark(c.IO, ref.String()+" has the digest "+image.Digest.String())
	}
	return image, err
}

// Tags returns the tags of a repository.
func Tags(ctx context.Context, c *client.Client, repository string) ([]string, error) {
	return registriesOf(c.Context).Tags(ctx, repository)
}

// Pull returns the module of an image, for [Ensure] and [Push]. If the cluster stores the module
// already, nothing is downloaded, and the file can't be read.
func Pull(ctx context.Context, c *client.Client, name string) (*File, error) {
	image, err := FindImage(ctx, c, name)
	if err != nil {
		return nil, err
	}
	if hash := image.ModuleHash(); IsHash(hash) {
		stat, err := client.Ask(ctx, c, c.Modules.StatModule, &pb.StatModuleRequest{ModuleHash: hash})
		if err != nil {
			return nil, err
		}
		if stat.GetPresent() {
			return &File{Hash: hash, Size: int64(stat.GetSizeBytes()), Shown: image.Name(), Image: image}, nil
		}
	}
	return Download(ctx, c, name)
}

// Download returns the module of an image with its content. It makes no call to the cluster.
func Download(ctx context.Context, c *client.Client, name string) (*File, error) {
	image, err := FindImage(ctx, c, name)
	if err != nil {
		return nil, err
	}
	f := &File{Shown: image.Name(), Image: image}
	if err := f.download(ctx, c); err != nil {
		return nil, err
	}
	return f, nil
}

// download gets the content of a file from its image, unless it has content.
func (f *File) download(ctx context.Context, c *client.Client) error {
	if f.File != nil {
		return nil
	}
	progress := c.IO.Progress()
	m, err := f.Image.Module(ctx, MaxModule, Transfer(progress, "pulling "+f.Shown))
	if progress.End(); err != nil {
		return err
	}
	if f.Image.IsSpinApp() {
		registriesOf(c.Context).remark(c.IO, f.Shown+": the image is a Spin app, and only its module is used; "+
			"`wasmatrix deploy` also uses its routes, files and variables")
	}
	f.File, f.Hash, f.Size, f.container = m.File, m.Hash, m.Size, m.Container
	return nil
}

// CheckContainer returns an error if the module's image has variables, arguments or files, and a
// request gives the guest nothing in their place.
func (f *File) CheckContainer(req *spec.Request) error {
	given, lacks := []*pb.InstanceSpec{req.Spec, req.Updated}, []string{}
	unset := slices.DeleteFunc(slices.Clone(f.container.Variables), func(name string) bool {
		return slices.ContainsFunc(given, func(s *pb.InstanceSpec) bool {
			_, isSet := s.GetEnv()[name]
			return isSet || s.GetSecrets()[name] != ""
		})
	})
	if len(unset) > 0 {
		lacks = append(lacks, "the variables "+output.Clean(someOf(unset)))
	}
	if len(f.container.Args) > 0 && len(req.Spec.GetArgs())+len(req.Updated.GetArgs()) == 0 {
		lacks = append(lacks, fmt.Sprintf("the arguments %.300q", strings.Join(f.container.Args, " ")))
	}
	if f.container.HasFiles && len(req.Directories)+len(req.Updated.GetFiles()) == 0 {
		lacks = append(lacks, "files")
	}
	if len(lacks) == 0 {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "a container of %s would have %s, but a guest gets only the module; set them with env, "+
		"args and files, or use the file from `wasmatrix module pull IMAGE FILE` to do without", f.Shown, strings.Join(lacks, " and "))
}

// Origin returns what a spec records about the image of the module, or nil if there is none.
func (f *File) Origin() *pb.Origin {
	if f.Image == nil {
		return nil
	}
	return &pb.Origin{Image: f.Image.String(), ModuleHash: f.Hash}
}

// Publish pushes a module to a registry, and returns the name of the image with its digest. It
// makes no call to the cluster.
func Publish(ctx context.Context, c *client.Client, f *File, to oci.Reference) (oci.Reference, error) {
	info, err := f.Stat()
	if err != nil {
		return to, err
	}
	what, err := runtime.Describe(f, f.Size)
	if err != nil {
		return to, rpc.Errorf(rpc.InvalidRequest, "%s is not a complete WebAssembly module: %w", f.Shown, err)
	}
	a := oci.Artifact{Content: f, Hash: f.Hash, Size: f.Size, Name: path.Base(f.Shown), Created: info.ModTime()}
	if what.Kind == runtime.KindComponent {
		a.Component = &oci.Component{Imports: what.Imports, Exports: what.Exports}
	}
	progress := c.IO.Progress()
	defer progress.End()
	return registriesOf(c.Context).Push(ctx, to, a, Transfer(progress, "pushing "+f.Shown))
}

// Transfer shows the progress of a pull or a push.
func Transfer(line *output.Progress, doing string) oci.Progress {
	return func(done, total int64) {
		line.Show("%s: %s of %s (%d%%)", doing, output.Size(uint64(done)), output.Size(uint64(total)), 100*done/max(total, 1))
	}
}
