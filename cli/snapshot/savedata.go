package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// saveData writes a snapshot with apps, keys and databases. The apps are read first, so the data
// has had all their migrations.
func (s *saving) saveData(ctx context.Context, to io.Writer, saved *pb.Snapshot) error {
	c := s.client
	apps, err := s.exportApps(ctx)
	if err != nil {
		return fmt.Errorf("save the apps: %w", err)
	}
	databases, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{})
	if err != nil {
		return fmt.Errorf("save the databases: %w", err)
	}
	s.at = cmp.Or(databases.GetNow(), saved.GetTakenAt())
	keys, first, err := s.exportKeys(ctx, s.at)
	if rpc.CodeOf(err) == rpc.InvalidRequest {
		s.mixed = true
		keys, first, err = s.exportKeys(ctx, nil)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("save the keys: %w", err)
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
	for _, d := range databases.GetDatabases() {
		if err := s.saveDatabase(ctx, d); err != nil {
			return fmt.Errorf("save database %q: %w", d.GetName(), err)
		}
	}
	if err := s.saveBlobs(ctx, saved); err != nil {
		return fmt.Errorf("save the blobs: %w", err)
	}
	if s.mixed {
		why := "the history has lost changes during the save, so rows may name keys or blobs that the file lacks"
		if err := s.omit(restore.OneMoment, why); err != nil {
			return err
		}
	}
	return s.writer.End()
}

func (s *saving) exportKeys(
	ctx context.Context, at *timestamppb.Timestamp,
) (keys pb.DataService_ExportKeysClient, first *pb.ExportKeysResponse, err error) {
	err = s.client.Persist(ctx, func(ctx context.Context) (err error) {
		if keys, err = s.client.Data.ExportKeys(ctx, &pb.ExportKeysRequest{At: at}); err == nil {
			first, err = keys.Recv()
		}
		return err
	})
	return keys, first, err
}

// saveKeys writes a stream whose first response was read already.
func (s *saving) saveKeys(resp *pb.ExportKeysResponse, stream pb.DataService_ExportKeysClient) (err error) {
	for err == nil {
		r := resp.GetRange()
		if strings.HasPrefix(r.GetBucket().GetProviderId(), capability.BlobNames) {
			if err = s.noteBlobs(r); err == nil {
				resp, err = stream.Recv()
			}
			continue
		}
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
	req := &pb.DumpDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName(), At: s.at, Transactions: d.GetTransactions()}
	download := func() error {
		return database.Download(ctx, s.client, req, func(announced uint64) (io.Writer, error) {
			size = announced
			return io.NewOffsetWriter(scratch, 0), nil
		})
	}
	if err = download(); rpc.Retryable(err) && size > 0 { // the leader may have changed in the middle
		err = download()
	}
	if req.At = nil; rpc.CodeOf(err) == rpc.InvalidRequest {
		if err = download(); err == nil {
			s.mixed = true
		}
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
