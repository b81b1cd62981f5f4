package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/operator/restore"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// saveData writes a snapshot with apps, keys and databases. If a node is too old for keys and
// databases, it writes nothing. The apps are read first, so the data has had all their migrations.
func (s *saving) saveData(ctx context.Context, to io.Writer, saved *pb.Snapshot) error {
	c := s.client
	apps, appsErr := s.exportApps(ctx)
	if appsErr != nil && !rpc.UnknownMethod(appsErr) {
		return fmt.Errorf("save the apps: %w", appsErr)
	}
	databases, err := database.List(ctx, c)
	if err != nil {
		return fmt.Errorf("save the databases: %w", err)
	}
	var (
		keys  pb.DataService_ExportKeysClient
		first *pb.ExportKeysResponse
	)
	err = c.Persist(ctx, func(ctx context.Context) (err error) {
		if keys, err = c.Data.ExportKeys(ctx, &pb.ExportKeysRequest{}); err == nil {
			first, err = keys.Recv()
		}
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("save the keys: %w", err)
	}
	if appsErr != nil {
		c.IO.Note("the snapshot has no apps: they are saved once all nodes are upgraded")
	}
	saved.Apps, s.info.Apps = apps, describeApps(apps)
	if s.writer, err = snapshotfile.NewWriter(to, saved); err != nil {
		return err
	}
	if first != nil {
		if err := s.saveKeys(first, keys); err != nil {
			return fmt.Errorf("save the keys: %w", err)
		}
	}
	if err := s.saveModules(ctx, saved); err != nil {
		return err
	}
	for _, d := range databases {
		if err := s.saveDatabase(ctx, d); err != nil {
			return fmt.Errorf("save database %q: %w", d.GetName(), err)
		}
	}
	if err := s.saveBlobs(ctx, saved); err != nil {
		return fmt.Errorf("save the blobs: %w", err)
	}
	return s.writer.End()
}

// saveKeys writes a stream whose first response was read already.
func (s *saving) saveKeys(resp *pb.ExportKeysResponse, stream pb.DataService_ExportKeysClient) (err error) {
	for err == nil {
		r := resp.GetRange()
		if r.GetAfter() == "" {
			s.info.Buckets = append(s.info.Buckets, restore.DescribeBucket(snapshotfile.Bucket{Bucket: r.GetBucket()}))
		}
		b := &s.info.Buckets[len(s.info.Buckets)-1]
		for _, k := range r.GetKeys() {
			b.Keys++
			b.SizeBytes += uint64(len(k.GetKey()) + len(k.GetValue()))
		}
		if err = s.writer.Keys(r); err == nil {
			resp, err = stream.Recv()
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// saveDatabase checks and writes a database. It also writes a damaged one, whose rows may be the
// only ones left. It returns an error only if the other databases can't be saved either.
func (s *saving) saveDatabase(ctx context.Context, d *pb.Database) error {
	scratch, err := localfile.Temporary(s.scratchDir)
	if err != nil {
		return err
	}
	defer scratch.Close()
	var size uint64
	download := func() error {
		return database.Download(ctx, s.client, d.GetProviderId(), d.GetName(), func(announced uint64) (io.Writer, error) {
			size = announced
			return io.NewOffsetWriter(scratch, 0), nil
		})
	}
	if err = download(); rpc.Retryable(err) && size > 0 { // the leader may have changed in the middle
		err = download()
	}
	if err != nil {
		return s.skipDatabase(ctx, d, err)
	}
	damage, err := restore.DamageOf(ctx, io.NewSectionReader(scratch, 0, int64(size)))
	if err != nil {
		return err
	}
	if damage != "" {
		s.info.Problems = append(s.info.Problems, restore.Problem{What: restore.DatasetOfDatabase(d).String(), Why: damage})
	}
	s.info.Databases = append(s.info.Databases, restore.Info{ProviderID: d.GetProviderId(), Name: d.GetName(), SizeBytes: size})
	if err := s.writer.Database(d.GetProviderId(), d.GetName(), d.GetOwner(), size); err != nil {
		return err
	}
	return s.add(io.NewSectionReader(scratch, 0, int64(size)))
}

// skipDatabase goes on without a database that can't be read, if this disk and the cluster work.
func (s *saving) skipDatabase(ctx context.Context, d *pb.Database, why error) error {
	if _, local := errors.AsType[*fs.PathError](why); local {
		return why
	}
	switch now, err := database.List(ctx, s.client); {
	case err != nil:
		return why
	case database.Find(now, d.GetProviderId(), d.GetName()) == nil: // it was deleted meanwhile
		return nil
	}
	return s.omit(restore.DatasetOfDatabase(d).String(), restore.MessageOf(why))
}
