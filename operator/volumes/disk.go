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

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// disk is the file system of a process. Its connections end with the context that has opened it.
type disk struct {
	cluster     Cluster
	spec        *pb.InstanceSpec
	app         string
	catalog     *volume.Catalog
	replaceable []string // databases; the user has agreed
	// replaces has the digests of the shipped files that a copy replaces, by their absolute paths.
	replaces map[string]string

	writer  volume.Writer // 0 if it only reads
	volume  *volume.Volume
	batches *heldVolume
	fs      *files.FS
	root    *files.File
}

// findDisk returns the disk of a component, or of the instances with a name.
func findDisk(ctx context.Context, c Cluster, name string) (_ *disk, err error) {
	d := &disk{cluster: c}
	d.spec, d.app, err = specOf(ctx, c, name)
	return d, err
}

func specOf(ctx context.Context, c Cluster, name string) (_ *pb.InstanceSpec, app string, _ error) {
	apps, err := rpc.Ask(ctx, c.Timeout, pb.NewAppServiceClient(c.Conn).ListApps, &pb.ListAppsRequest{})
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
	list, err := rpc.Ask(ctx, c.Timeout, c.instances, &pb.ListInstancesRequest{Name: name})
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
	c, name := d.cluster, capability.VolumeOf(d.spec.GetName())
	d.writer = writer
	if d.catalog, err = c.openCatalog(ctx, d.app, d.spec.GetDatabaseFile()); err != nil {
		return err
	}
	cfg := volume.Config{
		Read: d.tables(ctx), Write: d.tables(ctx), Bucket: name, Writer: writer, Explain: c.Remark, Catalog: d.catalog,
		Memory: c.Memory, App: d.app, Quota: int64(d.spec.GetVolumeBytes()), Blobs: &blob.Client{
			ProviderID: capability.TypeBlob, Timeout: c.Timeout,
			Nodes: func() []pb.BlobServiceClient { return []pb.BlobServiceClient{pb.NewBlobServiceClient(c.Conn)} },
		},
	}
	if writer == 0 {
		cfg.Read = volume.Snapshot(ctx, cfg.Read)
	}
	if d.volume, err = volume.Open(ctx, cfg); err != nil {
		return err
	}
	d.batches = &heldVolume{Volume: d.volume}
	d.fs = files.New(files.Config{
		Limit: files.MaxLimit, Disk: files.Disk{Volume: d.batches, Path: d.spec.GetVolume(), Databases: d.catalog,
			Explain: c.Remark},
	})
	d.fs.UseLinuxPaths()
	d.root = d.fs.Root()
	return nil
}

func (c Cluster) openCatalog(ctx context.Context, app, ownFile string) (*volume.Catalog, error) {
	return volume.OpenCatalog(ctx, volume.CatalogConfig{
		App: app, OwnFile: ownFile, Explain: c.Remark, Connect: func(name string) (volume.Run, func()) {
			ctx, hangUp := context.WithCancel(ctx)
			return restore.Connect(ctx, c.data(), capability.TypeSQL, name), hangUp
		},
	})
}

// OwnFile returns the path of the SQLite file that is an app's own database, or "" if none is.
func OwnFile(ctx context.Context, c Cluster, app string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	catalog, err := c.openCatalog(ctx, app, "")
	if err != nil {
		return "", err
	}
	for _, file := range catalog.Paths() {
		if catalog.Name(file) == app {
			return file, nil
		}
	}
	return "", nil
}

// tables returns a new connection to the volume's database.
func (d *disk) tables(ctx context.Context) volume.Run {
	return restore.Connect(ctx, d.cluster.data(), capability.TypeSQL, capability.VolumeOf(d.spec.GetName()))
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
	entries, err := d.entries(dir)
	for _, e := range entries {
		all = append(all, e.Name)
	}
	slices.Sort(all)
	return all, err
}

func (d *disk) entries(dir string) (all []files.Entry, _ error) {
	f, err := d.root.Open(dir, files.How{Follow: true})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = f.List(0, func(e files.Entry) bool {
		if path.Join(dir, e.Name) != "tmp" {
			all = append(all, e)
		}
		return true
	})
	return all, err
}

// typeOf returns the type of the file at an absolute path for users, and its database or "".
func (d *disk) typeOf(at string, kind files.Kind) (_, database string) {
	if database = d.catalog.Name(at); database != "" {
		return "database", database
	}
	return [...]string{files.Regular: "file", files.Directory: "directory", files.Link: "link"}[kind], ""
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

	progress func(*Copied)
}

// Write counts bytes.
func (c *Copied) Write(b []byte) (int, error) {
	c.SizeBytes += int64(len(b))
	if c.progress != nil {
		c.progress(c)
	}
	return len(b), nil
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
