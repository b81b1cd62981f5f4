package replica

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// snapshotMagic starts a snapshot and ends with its version. It is followed by the clock, the
// number of calls, and the calls. Then come the records, each after a 1, and finally a 0 and their
// number. The number reveals truncated snapshots.
const snapshotMagic = "wmkv\x01"

const (
	snapshotBuffer = 256 << 10
	restoreBatch   = 4 << 20 // bytes per transaction
)

// snapshot is the state at one moment.
type snapshot struct {
	tx    *bbolt.Tx
	clock int64
	calls []call
}

// Snapshot returns a consistent view of the state, and restarts the count of logged bytes.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.isBroken() {
		return nil, errors.New("the store is broken")
	}
	tx, err := f.store.Begin(false)
	if err != nil {
		return nil, err
	}
	f.logged = 0
	return &snapshot{tx: tx, clock: f.clock.Load(), calls: f.calls.all()}, nil
}

// Release closes the view. A second call does nothing.
func (s *snapshot) Release() {
	_ = s.tx.Rollback() // ends a read transaction
}

// Persist writes the snapshot and closes the view. raft.RecoverCluster never calls Release, and a
// store with open readers can't be closed.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	defer s.Release()
	err := s.write(sink)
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
	var count uint64
	cursor := s.tx.Bucket(recordsBucket).Cursor()
	for path, raw := cursor.First(); path != nil; path, raw = cursor.Next() {
		head := binary.AppendUvarint([]byte{1}, uint64(len(path)))
		head = append(head, path...)
		head = binary.AppendUvarint(head, uint64(len(raw)))
		if _, err := w.Write(head); err != nil {
			return err
		}
		if _, err := w.Write(raw); err != nil {
			return err
		}
		count++
	}
	if _, err := w.Write(binary.BigEndian.AppendUint64([]byte{0}, count)); err != nil {
		return err
	}
	return w.Flush()
}

// Restore replaces the state with a snapshot. A damaged snapshot changes nothing.
func (f *fsm) Restore(source io.ReadCloser) error {
	fresh, err := newFSM(f.dir, f.log)
	if err != nil {
		return errors.Join(err, source.Close())
	}
	if err := errors.Join(fresh.read(bufio.NewReaderSize(source, snapshotBuffer)), source.Close()); err != nil {
		return errors.Join(fmt.Errorf("read a snapshot: %w", err), fresh.Close())
	}
	f.mu.Lock()
	old := f.store
	f.store = fresh.store
	f.mu.Unlock()
	f.calls, f.logged = fresh.calls, 0
	f.clock.Store(fresh.clock.Load())
	return old.remove()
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
	var count uint64
	for more := true; more; {
		err := f.store.Update(func(tx *bbolt.Tx) (err error) {
			var n uint64
			n, more, err = f.readRecords(r, pageOf(tx))
			count += n
			return err
		})
		if err != nil {
			return err
		}
	}
	var said [8]byte
	if _, err := io.ReadFull(r, said[:]); err != nil {
		return err
	}
	if binary.BigEndian.Uint64(said[:]) != count {
		return errSnapshot
	}
	return nil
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

// readRecords reads the records of one transaction and reports whether there may be more.
func (f *fsm) readRecords(r *bufio.Reader, p page) (n uint64, more bool, err error) {
	p.records.FillPercent = 0.9 // the records are sorted
	for size := 0; size < restoreBatch; n++ {
		kind, err := r.ReadByte()
		switch {
		case err != nil:
			return n, false, err
		case kind == 0:
			return n, false, nil
		case kind != 1:
			return n, false, errSnapshot
		}
		path, err := readBytes(r, 1, maxPath)
		if err != nil {
			return n, false, err
		}
		raw, err := readBytes(r, recordHead, maxRecord)
		if err != nil {
			return n, false, err
		}
		at, _, ok := split(path)
		if !ok {
			return n, false, errSnapshot
		}
		grown, err := p.put(path, decodeRecord(raw))
		if err != nil {
			return n, false, err
		}
		f.store.usage.applied(CallID{}, at, grown)
		size += len(path) + len(raw)
	}
	return n, true, nil
}

func readBytes(r *bufio.Reader, least, most uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n < least || n > most {
		return nil, errSnapshot
	}
	b := make([]byte, n)
	_, err = io.ReadFull(r, b)
	return b, err
}
