package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/restore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// disk is the file system of a process. Its connections end with the context that has opened it.
type disk struct {
	client      *client.Client
	spec        *pb.InstanceSpec
	app         string
	catalog     *volume.Catalog
	replaceable []string // databases; the user has agreed

	volume *volume.Volume
	fs     *files.FS
	root   *files.File
}

// findDisk returns the disk of a component, or of the instances with a name.
func findDisk(ctx context.Context, c *client.Client, name string) (_ *disk, err error) {
	d := &disk{client: c}
	d.spec, d.app, err = specOf(ctx, c, name)
	return d, err
}

func specOf(ctx context.Context, c *client.Client, name string) (_ *pb.InstanceSpec, app string, _ error) {
	apps, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	if err != nil {
		return nil, "", err
	}
	var others []string
	for _, a := range apps.GetApps() {
		for _, component := range a.GetComponents() {
			if spec := component.GetSpec(); fact.OwnVolume(spec) != "" && spec.GetName() == name {
				return spec, a.GetName(), nil
			} else if fact.OwnVolume(spec) != "" {
				others = append(others, spec.GetName())
			}
		}
	}
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{Name: name})
	if err != nil {
		return nil, "", err
	}
	if n := slices.IndexFunc(list.Instances, func(i *pb.Instance) bool { return fact.OwnVolume(i.GetSpec()) != "" }); n >= 0 {
		spec := list.Instances[n].GetSpec()
		return spec, cmp.Or(spec.GetApp(), name), nil
	}
	advice := "deploy it with `process: true` and `volume` first"
	if len(others) > 0 {
		advice += fmt.Sprintf(", or choose one of %.300s", strings.Join(others, ", "))
	}
	return nil, "", rpc.Errorf(rpc.InstanceNotFound, "%q has no volume; %s", name, advice)
}

// mount reads the names. Without a writer, it shows the volume as it is at this moment.
func (d *disk) mount(ctx context.Context, writer volume.Writer) (err error) {
	c, name := d.client, capability.VolumeOf(d.spec.GetName())
	d.catalog, err = volume.OpenCatalog(ctx, volume.CatalogConfig{
		App: d.app, Explain: c.IO.Remark, Connect: func(name string) (volume.Run, func()) {
			ctx, hangUp := context.WithCancel(ctx)
			return restore.Connect(ctx, c.Data, capability.TypeSQL, name), hangUp
		},
	})
	if err != nil {
		return err
	}
	cfg := volume.Config{
		Read: d.tables(ctx), Write: d.tables(ctx), Bucket: name, Writer: writer, Explain: c.IO.Remark, Catalog: d.catalog,
		Quota: int64(d.spec.GetVolumeBytes()), Blobs: &blob.Client{
			ProviderID: capability.TypeBlob, Timeout: c.Timeout,
			Nodes: func() []pb.BlobServiceClient { return []pb.BlobServiceClient{c.Blobs} },
		},
	}
	if writer == 0 {
		cfg.Read = volume.Snapshot(ctx, cfg.Read)
	}
	if d.volume, err = volume.Open(ctx, cfg); err != nil {
		return err
	}
	d.fs = files.New(files.Config{
		Limit: files.MaxLimit, Disk: files.Disk{Volume: d.volume, Path: d.spec.GetVolume(), Databases: d.catalog,
			Explain: c.IO.Remark},
	})
	d.fs.AllowAbsoluteLinks()
	d.root = d.fs.Root()
	return nil
}

// tables returns a new connection to the volume's database.
func (d *disk) tables(ctx context.Context) volume.Run {
	return restore.Connect(ctx, d.client.Data, capability.TypeSQL, capability.VolumeOf(d.spec.GetName()))
}

// resolve returns a path of the guest as the root takes it. Relative ones begin at the volume.
func (d *disk) resolve(name string) string {
	if !path.IsAbs(name) {
		name = path.Join(d.spec.GetVolume(), name)
	}
	return cmp.Or(path.Clean(name)[1:], ".")
}

// names returns the sorted names in a directory.
func (d *disk) names(dir string) (all []string, _ error) {
	f, err := d.root.Open(dir, files.How{Follow: true})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = f.List(0, func(e files.Entry) bool {
		if path.Join(dir, e.Name) != "tmp" {
			all = append(all, e.Name)
		}
		return true
	})
	slices.Sort(all)
	return all, err
}

// failed returns the error for a file of the guest, or nil.
func (d *disk) failed(name string, err error) error {
	if reason, ok := errors.AsType[files.Error](err); ok && reason != files.ErrIO {
		return rpc.Errorf(rpc.InvalidRequest, "%s of %s: %v", path.Join("/", name), d.spec.GetName(), err)
	}
	return err
}

// Copied is the result of a copy.
type Copied struct {
	Files     int   `json:"files"`
	SizeBytes int64 `json:"size_bytes"`

	progress *output.Progress
}

// Write counts bytes.
func (c *Copied) Write(b []byte) (int, error) {
	c.SizeBytes += int64(len(b))
	c.progress.Show("%s", c)
	return len(b), nil
}

func (c *Copied) String() string {
	return fmt.Sprintf("copied %s (%s)", output.Count(c.Files, "file"), output.Size(uint64(c.SizeBytes)))
}

// stream reads or writes a file of the guest from its beginning.
type stream struct {
	file *files.File
	at   int64
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.file.Read(b, s.at)
	if s.at += int64(n); n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

func (s *stream) Write(b []byte) (int, error) {
	n, err := s.file.Write(b, s.at)
	s.at += int64(n)
	return n, err
}
