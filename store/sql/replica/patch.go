package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// A replica that is behind writes the blocks that it lacks into its own files, so it needs no room
// for a second copy. They are blocks of later entries, as after a crash. So the old manifest stays
// right if it gets their reach first, and the log or another transfer can repair an interruption.

// patchBytes is how much a receiver keeps in memory until it knows the reach.
const patchBytes = 16 << 20

var errYielded = errors.New("another replica has begun to send its blocks")

// offer describes the files for the sender of the snapshot at an index.
func (f *fsm) offer(index uint64) *pb.CopyResponse {
	f.applying.Lock()
	defer f.applying.Unlock()
	if f.applied.Load() > index {
		return &pb.CopyResponse{Failure: "its copy is newer"}
	}
	response := &pb.CopyResponse{State: f.stateLocked()}
	for _, s := range f.databases() {
		sum := &pb.DatabaseSum{ProviderId: s.provider, Name: s.name}
		if now := s.file.State(); s.file.Damage() == nil {
			sum.Sum, sum.Transactions = now.Sum, now.Transactions
		}
		response.Sums = append(response.Sums, sum)
	}
	return response
}

func (f *fsm) stateLocked() string { return fmt.Sprint(f.loadID, " ", f.applied.Load()) }

// yield closes the files until the next load, and returns their databases. It returns an error if
// they have changed since their offer.
func (f *fsm) yield(state string) (all []*stored, err error) {
	f.applying.Lock()
	defer f.applying.Unlock()
	if state != f.stateLocked() || f.isBroken() || f.yielded.Swap(true) {
		return nil, errors.New("the files have changed since they were compared")
	}
	all = f.databases()
	for _, s := range all {
		err = errors.Join(err, s.file.Settle(func() {}))
	}
	f.history.Load().Seal(f.applied.Load())
	f.history.Load().Sync()
	err = errors.Join(err, f.files.Sync())
	f.mu.Lock()
	defer f.mu.Unlock()
	return all, errors.Join(err, f.closeLocked())
}

// beginPatch gives the files of a manifest the names of this replica's, and frees the room of all
// that the manifest doesn't need.
func (r *receiver) beginPatch(store *snapshots, m *pb.DatabaseManifest, index uint64) error {
	own, err := store.state.yield(m.GetPatches())
	if err == nil {
		err = store.raiseReach(index)
	}
	if err != nil {
		return err
	}
	wanted := map[key]*pb.StoredFile{}
	for _, d := range m.GetDatabases() {
		wanted[key{d.GetProviderId(), d.GetName()}] = d.GetContent()
	}
	for _, s := range own {
		content := wanted[s.key]
		if content != nil {
			content.Name = s.base
		}
		if sentBytes(content) > 0 || s.file.State().Sum != pages.SumOf(decodeChecksums(content.GetChecksums())) {
			if err := r.dir.Disk(s.base).Truncate(content.GetSize()); err != nil { // also syncs what an earlier attempt wrote
				return err
			}
		}
	}
	from, left := r.from, sentBytes(filesOf(m)...)
	buffer := make([]byte, min(left, patchBytes)+8)
	r.from = &pieces{next: func() ([]byte, error) {
		length := min(left, patchBytes)
		if _, err := io.ReadFull(from, buffer[:length+8]); err != nil {
			return nil, err
		}
		left -= length
		return buffer[:length], store.raiseReach(binary.BigEndian.Uint64(buffer[length:]))
	}}
	return nil
}

// raiseReach records that the files may have blocks of the entries up to one.
func (s *snapshots) raiseReach(to uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.current() == nil || s.current().GetReach() >= to { // without a manifest, a start deletes all files
		return nil
	}
	m := proto.CloneOf(s.current())
	m.Reach = to
	return s.write(m)
}
