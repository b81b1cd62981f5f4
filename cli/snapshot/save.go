package snapshot

import (
	"context"
	"fmt"
	"io"
	"os"

	"filippo.io/age"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// saving is a save in progress.
type saving struct {
	at    *timestamppb.Timestamp // the moment that is saved
	blobs *os.File               // the names of that moment; nil if the cluster didn't name any
	mixed bool                   // some data is from later

	client *client.Client
	info   snapshotInfo
	// Each database and module is checked in a temporary file in this directory.
	scratchDir string
	writer     *snapshotfile.Writer
}

// Save writes a snapshot of the cluster to the FILE of the command line.
func Save(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	readers, key, err := recipients(c.StringSlice("encrypt"))
	if err != nil {
		return usage.Errorf(c.Context, "--encrypt: %s", err)
	}
	s := &saving{client: c, scratchDir: os.TempDir()}
	defer s.forgetBlobs()
	file, err := c.WriteFile(ctx, args[0], func(ctx context.Context, file *localfile.Output) error {
		if len(readers) == 0 { // the directory of an encrypted file is no place for plain data
			s.scratchDir = file.Dir()
		}
		if err := s.writeFor(ctx, readers, args[0], file); err != nil {
			return err
		}
		if len(s.info.Problems) > 0 { // the earlier file may have the last sound copy
			s.info.File = file.Spare(".damaged")
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.info.SizeBytes, s.info.Key = file.Size, key
	if err := s.report(file.Report); err != nil {
		return err
	}
	advice := "keep your earlier snapshots"
	if s.info.File != args[0] {
		advice = "the earlier " + args[0] + " is unchanged"
	}
	return failure(s.info.File+" has everything else, but can't restore", s.info.Problems, advice)
}

// writeFor writes a snapshot that is encrypted for some readers, or a plain one without any.
func (s *saving) writeFor(ctx context.Context, readers []age.Recipient, name string, to io.Writer) error {
	if len(readers) == 0 {
		return s.write(ctx, name, to)
	}
	encrypted, err := age.Encrypt(to, readers...)
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "encrypt the snapshot: %w", err)
	}
	if err := s.write(ctx, name, encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}

func (s *saving) write(ctx context.Context, name string, to io.Writer) error {
	c := s.client
	var resp *pb.SaveSnapshotResponse
	err := c.Transfer(ctx, c.Timeout, 0, func(ctx context.Context) (err error) {
		resp, err = c.Operator.SaveSnapshot(ctx, &pb.SaveSnapshotRequest{})
		return err
	})
	if err != nil {
		return err
	}
	s.info = describeSnapshot(name, resp.GetSnapshot())
	if !c.Bool("metadata-only") {
		return s.saveData(ctx, to, resp.GetSnapshot())
	}
	s.info.MetadataOnly = true
	return snapshotfile.WriteMetadata(to, resp.GetSnapshot())
}

func (s *saving) report(w io.Writer) error {
	info := s.info
	if s.client.IO.JSON {
		return output.JSON(w, info)
	}
	if info.Key != "" { // not with the report, which scripts discard
		s.client.IO.Note("only this key opens the snapshot, and it is not shown again: %s", info.Key)
	}
	data := ""
	if !info.MetadataOnly {
		data = ", with " + dataWords(len(info.Apps), info.Buckets, info.Databases, info.Blobs)
	}
	_, err := fmt.Fprintf(w, "%s  %s: %d nodes and %d providers of cluster %s, up to index %d in term %d%s\n",
		output.Clean(info.File), output.Size(info.SizeBytes), info.Nodes, info.Providers, output.Clean(info.ClusterID), info.Index,
		info.Term, data)
	return err
}

// omit records in the file that it lacks something.
func (s *saving) omit(what, why string) error {
	s.info.Problems = append(s.info.Problems, restore.Problem{What: what, Why: why})
	return s.writer.Omit(what, why)
}

// pieceBytes is how much content one part of the file has.
const pieceBytes = 256 << 10

// add copies the content of a database or module into the file.
func (s *saving) add(content *io.SectionReader) error {
	_, err := io.CopyBuffer(s.writer, content, make([]byte, pieceBytes))
	return err
}
