package snapshot

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

// exportApps returns all apps with their releases.
func (s *saving) exportApps(ctx context.Context) (all []*pb.SavedApp, _ error) {
	for after := ""; ; after = all[len(all)-1].GetName() {
		resp, err := client.Ask(ctx, s.client, s.client.Operator.ExportApps, &pb.ExportAppsRequest{After: after})
		if err != nil {
			return nil, err
		}
		if len(resp.GetApps()) == 0 {
			return all, nil
		}
		all = append(all, resp.GetApps()...)
	}
}

// saveModules writes the modules and files of the apps. It goes on without those that no node has.
func (s *saving) saveModules(ctx context.Context, saved *pb.Snapshot) error {
	for _, hash := range snapshotfile.Modules(saved) {
		err := s.saveModule(ctx, hash)
		if rpc.CodeOf(err) == rpc.ModuleNotFound {
			user := slices.IndexFunc(saved.GetApps(), func(app *pb.SavedApp) bool { return runsModule(app, hash) })
			if user < 0 {
				s.client.IO.Note("the snapshot lacks %s, which only a rollback needs: %s", hash, restore.MessageOf(err))
				continue
			}
			err = s.omit(restore.ModuleName(hash),
				fmt.Sprintf("app %s needs it, but %s", saved.GetApps()[user].GetName(), restore.MessageOf(err)))
		}
		if err != nil {
			return fmt.Errorf("save %s: %w", restore.ModuleName(hash), err)
		}
	}
	return nil
}

// saveModule writes the first copy of a module that has the right hash.
func (s *saving) saveModule(ctx context.Context, hash string) error {
	scratch, err := localfile.Temporary(s.scratchDir)
	if err != nil {
		return err
	}
	defer scratch.Close()
	for req := (&pb.ExportModuleRequest{ModuleHash: hash}); ; {
		var got moduleCopy
		err := s.client.Persist(ctx, func(ctx context.Context) (err error) {
			got, err = s.fetchModule(ctx, req, scratch)
			return err
		})
		switch {
		case err != nil:
			return err
		case got.hash != hash:
			req.ExceptNodeIds = append(req.ExceptNodeIds, got.nodeID)
			continue
		}
		if err := s.writer.Module(hash, uint64(got.size)); err != nil {
			return err
		}
		return s.add(io.NewSectionReader(scratch, 0, got.size))
	}
}

// moduleCopy describes what a node has sent.
type moduleCopy struct {
	nodeID, hash string
	size         int64
}

func (s *saving) fetchModule(ctx context.Context, req *pb.ExportModuleRequest, to *os.File) (got moduleCopy, _ error) {
	sum := sha256.New()
	var codec modulewire.Codec
	req.AcceptsCompressed = true
	for resp, err := range rpc.Messages(s.client.Operator.ExportModule(ctx, req)) {
		if err != nil {
			return got, err
		}
		chunk, err := codec.Decode(resp)
		if err == nil {
			_, err = to.WriteAt(chunk, got.size)
		}
		if err != nil {
			return got, err
		}
		sum.Write(chunk)
		got.nodeID, got.size = resp.GetNodeId(), got.size+int64(len(chunk))
	}
	got.hash = fmt.Sprintf("sha256:%x", sum.Sum(nil))
	return got, nil
}

// runsModule reports whether the current release of an app needs a module or a packed directory.
func runsModule(app *pb.SavedApp, hash string) bool {
	return slices.ContainsFunc(release.History(app.GetReleases()).Current().GetComponents(), func(c *pb.Component) bool {
		return slices.Contains(fact.Stored(c.GetSpec()), hash)
	})
}
