package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// snapshotMagic starts a snapshot and ends with its version. It is followed by the clock, the
// number of calls, and the calls. Then come the entries, sorted by path, and finally a 0 and their
// number. The number reveals truncated snapshots. Last comes the index of the last command, which
// data formats up to 3 neither write nor read.
const snapshotMagic = "wmkv\x01"

const snapshotBuffer = 256 << 10

// snapshot is the state at one moment.
type snapshot struct {
	of      *fsm
	entries *frozen
	clock   int64
	calls   []call
	applied uint64
	history *history.Log
}

// Snapshot returns a consistent view of the state, and starts a new backlog.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.isBroken() {
		return nil, errBroken
	}
	f.backlog = backlog{kept: [...]int64{f.usage().all(), f.backlog.kept[0]}}
	select {
	case <-f.grown: // asked for again while this snapshot was on its way
	default:
	}
	s := &snapshot{f, f.store.Load().freeze(), f.clock.Load(), f.calls.all(), f.past.applied.Load(), f.past.log.Load()}
	s.history.Seal(s.applied)
	return s, nil
}

// Release closes the view. A second call does nothing.
func (s *snapshot) Release() { s.entries.release() }

// Persist writes the snapshot, unless the store is damaged.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	s.history.Sync()
	err := s.of.checked(s.write(sink))
	if err != nil {
		return errors.Join(fmt.Errorf("write a snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s *snapshot) write(to io.Writer) error {
	w := bufio.NewWriterSize(to, snapshotBuffer)
	b := append([]byte(nil), snapshotMagic...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.clock))
	b = binary.AppendUvarint(b, uint64(len(s.calls)))
	for _, c := range s.calls {
		b = append(b, c.ID[:]...)
		b = binary.BigEndian.AppendUint32(b, c.Print)
		b = append(b, byte(c.Answer.Code))
		b = binary.BigEndian.AppendUint64(b, c.Answer.Number)
	}
	if _, err := w.Write(b); err != nil {
		return err
	}
	err := s.entries.read(func(content []byte) error {
		_, err := w.Write(content)
		return err
	})
	if err != nil {
		return err
	}
	b = binary.BigEndian.AppendUint64([]byte{0}, s.entries.entries())
	if _, err := w.Write(binary.BigEndian.AppendUint64(b, s.applied)); err != nil {
		return err
	}
	return w.Flush()
}

// Restore replaces the state with a snapshot. A damaged snapshot changes nothing.
func (f *fsm) Restore(source io.ReadCloser) error {
	fresh, err := newFSM(f.dir, f.log, f.damage, f.host)
	if err != nil {
		return errors.Join(err, source.Close())
	}
	fresh.past.newestSnapshot = f.past.newestSnapshot
	if err := errors.Join(fresh.read(bufio.NewReaderSize(source, snapshotBuffer)), source.Close()); err != nil {
		return errors.Join(fmt.Errorf("read a snapshot: %w", err), fresh.Close())
	}
	f.applying.Lock()
	defer f.applying.Unlock()
	old := f.store.Swap(fresh.store.Load()) // first, because readers take the index for that of the store
	f.past.open(fresh.past.applied.Load(), fresh.clock.Load())
	f.calls, f.backlog = fresh.calls, backlog{kept: [snapshotsKept]int64{f.usage().all()}}
	f.digests.clear()
	f.sent.last.Store(nil) // this node read the snapshot for itself
	f.clock.Store(fresh.clock.Load())
	return old.file.remove()
}

var errSnapshot = errors.New("the snapshot is damaged or has an unknown version")

// read reads a snapshot into an empty state.
func (f *fsm) read(r *bufio.Reader) error {
	head := make([]byte, len(snapshotMagic)+8)
	if _, err := io.ReadFull(r, head); err != nil {
		return err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return errSnapshot
	}
	f.clock.Store(int64(binary.BigEndian.Uint64(head[len(snapshotMagic):])))
	if err := f.readCalls(r); err != nil {
		return err
	}
	count, err := f.store.Load().load(r)
	if err != nil {
		return err
	}
	var said [8]byte
	if _, err := io.ReadFull(r, said[:]); err != nil {
		return err
	}
	if binary.BigEndian.Uint64(said[:]) != count {
		return errSnapshot
	}
	var applied uint64
	if err = binary.Read(r, binary.BigEndian, &applied); err == io.EOF { //nolint:errorlint // a wrapped one is damage
		applied, err = f.past.newestSnapshot()
	}
	if f.past.applied.Store(applied); err == nil {
		_, err = io.Copy(io.Discard, r) // a source may report a wrong checksum only at its end
	}
	return err
}

// newestIndex returns the index of the newest snapshot, or 0 if there is none.
func newestIndex(in raft.SnapshotStore) (uint64, error) {
	all, err := in.List()
	if len(all) == 0 {
		return 0, err
	}
	return all[0].Index, err
}

func (f *fsm) readCalls(r *bufio.Reader) error {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return err
	}
	if n > maxCalls {
		return errSnapshot
	}
	raw := make([]byte, 16+4+1+8)
	for range n {
		if _, err := io.ReadFull(r, raw); err != nil {
			return err
		}
		c := call{ID: CallID(raw[:16]), Print: binary.BigEndian.Uint32(raw[16:])}
		c.Answer = answer{Code: code(raw[20]), Number: binary.BigEndian.Uint64(raw[21:])}
		if _, twice := f.calls.find(c.ID); twice {
			return errSnapshot
		}
		f.calls.add(c)
	}
	return nil
}

// load fills an empty store with the entries of a snapshot, and returns their number.
func (w *working) load(r *bufio.Reader) (count uint64, err error) {
	const fill = pageSize * 9 / 10 // leaves room for a few writes
	var (
		path, raw, last, content []byte
		bucket                   []byte // how the paths of the current bucket begin
		at                       scope
		grown                    int64 // in that bucket
	)
	for ; ; count++ {
		switch mark, err := r.ReadByte(); {
		case err != nil:
			return count, err
		case mark == 0:
			w.usage.applied(CallID{}, at, grown)
			return count, w.extend(content)
		case mark != entryMark:
			return count, errSnapshot
		}
		if path, err = readField(r, path, 1, maxPath); err != nil {
			return count, err
		}
		if raw, err = readField(r, raw, recordHead, maxRecord); err != nil {
			return count, err
		}
		if bucket == nil || !bytes.HasPrefix(path, bucket) {
			w.usage.applied(CallID{}, at, grown)
			next, key, ok := split(path)
			if !ok {
				return count, errSnapshot
			}
			bucket, at, grown = bytes.Clone(path[:len(path)-len(key)]), next, 0
		}
		key := string(path[len(bucket):])
		sorted := bytes.Compare(path, last) > 0
		if !sorted || len(content)+len(path)+len(raw) > fill {
			if err := w.extend(content); err != nil {
				return count, err
			}
			content = content[:0]
		}
		grown += capability.KeySize(key, len(raw)-recordHead)
		if stored := decodeRecord(raw); sorted {
			w.usage.reweigh(at, nil, &stored)
			content, last = appendEntry(content, path, decodeRecord(raw)), append(last[:0], path...)
		} else { // earlier versions wrote and accepted such snapshots after a key had changed on disk
			s, err := w.find(path)
			if err == nil {
				err = w.put(s, appendEntry(nil, path, decodeRecord(raw)))
			}
			if err != nil {
				return count, err
			}
			grown -= s.size(key)
			w.usage.reweigh(at, s.Value, &stored)
		}
	}
}

// readField reads a length and that many bytes, into buffer if they fit.
func readField(r *bufio.Reader, buffer []byte, least, most uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n < least || n > most {
		return nil, errSnapshot
	}
	field := slices.Grow(buffer[:0], int(n))[:n]
	_, err = io.ReadFull(r, field)
	return field, err
}
