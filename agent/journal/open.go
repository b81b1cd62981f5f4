package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Recovered is the content of a journal when it was opened.
type Recovered struct {
	Records []*pb.Instance    // the newest of each instance, ordered by ID
	Meta    map[string][]byte // the newest value of each key
	Damage  []Damage          // unreadable parts, in the order of the file
}

// Damage is a part of the file without an intact entry.
type Damage struct {
	Offset int64
	Bytes  int64
	Reason string
	Torn   bool // see [atomicfile.Part]
}

func (d Damage) String() string {
	return fmt.Sprintf("%d bytes at offset %d: %s", d.Bytes, d.Offset, d.Reason)
}

// Open reads the journal in a directory, and creates the directory if necessary. It doesn't write
// to the file yet; Run does.
//
// Damage is not an error. Open returns an error if the file can't be read at all, or if it has an
// unknown format version.
func Open(cfg Config) (*Journal, Recovered, error) {
	if err := cfg.Validate(); err != nil {
		return nil, Recovered{}, err
	}
	j := newJournal(cfg.withDefaults())
	if err := j.registerMetrics(); err != nil {
		return nil, Recovered{}, fmt.Errorf("register the journal metrics: %w", err)
	}
	if err := atomicfile.MkdirAll(j.cfg.Dir); err != nil {
		return nil, Recovered{}, fmt.Errorf("create the journal directory: %w", err)
	}
	data, err := j.read()
	if errors.Is(err, fs.ErrNotExist) {
		return j, Recovered{Meta: map[string][]byte{}}, nil
	}
	if err != nil {
		return nil, Recovered{}, fmt.Errorf("read the journal %s: %w", j.path, err)
	}
	found, err := decode(data)
	if err != nil {
		return nil, Recovered{}, fmt.Errorf("read the journal %s: %w", j.path, err)
	}
	for _, d := range found.damage {
		j.report(d)
	}
	j.evidence = len(found.damage) > 0
	j.fileBytes = int64(len(data))
	for k, e := range found.held {
		e.frame = bytes.Clone(e.frame) // otherwise one record would keep the whole file in memory
		j.held[k] = e
		j.heldBytes += int64(len(e.frame))
	}
	return j, found.recovered(), nil
}

func (j *Journal) report(d Damage) {
	if d.Torn {
		j.log.Info("the last write to the journal is incomplete, probably after a power cut; using everything before it",
			"path", j.path, "offset", d.Offset, "bytes", d.Bytes, "reason", d.Reason)
		return
	}
	j.log.Error("the journal is damaged; using all intact entries and keeping the file aside",
		"path", j.path, "offset", d.Offset, "bytes", d.Bytes, "reason", d.Reason)
}

// read returns the content of the file. Blocks that the disk can't read are zeros.
func (j *Journal) read() ([]byte, error) {
	f, err := os.Open(j.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data, lost, err := readAround(f, info.Size())
	if lost > 0 {
		j.log.Error("could not read parts of the journal", "path", j.path, "bytes", lost)
	}
	return data, err
}

// readAround reads size bytes. After an I/O error it reads block by block and leaves zeros for lost
// blocks.
func readAround(r io.ReaderAt, size int64) (data []byte, lost int64, err error) {
	const block = 4096 // the smallest unit that a disk loses
	data = make([]byte, size)
	n, err := r.ReadAt(data, 0)
	if err == nil || errors.Is(err, io.EOF) {
		return data[:n], 0, nil
	}
	for at := int64(0); at < size && errors.Is(err, syscall.EIO); at += block {
		part := data[at:min(at+block, size)]
		_, e := r.ReadAt(part, at)
		switch {
		case e == nil:
		case errors.Is(e, syscall.EIO):
			clear(part)
			lost += int64(len(part))
		default:
			err = e
		}
	}
	if !errors.Is(err, syscall.EIO) {
		return nil, lost, err
	}
	return data, lost, nil
}

// contents is the result of applying all frames of a file.
type contents struct {
	held    map[key]entry
	records map[string]*pb.Instance
	damage  []Damage
}

// decode parses a file. The frames in the result share memory with data.
func decode(data []byte) (*contents, error) {
	c := &contents{held: map[key]entry{}, records: map[string]*pb.Instance{}}
	why, err := parseHeader(data)
	if err != nil {
		return nil, err
	}
	from := headerSize
	if why != "" {
		from = 0
	}
	if from == 0 && (len(data) == 0 || frames{}.Resumes(data)) { // nothing is left of the header
		c.damage = append(c.damage, Damage{Reason: why, Torn: len(data) == 0})
	}
	for part := range atomicfile.Scan(data, from, frames{}) {
		if part.Intact {
			if err = c.apply(data[part.From:part.To]); err == nil {
				continue
			}
			why = err.Error()
		} else if part.From > 0 {
			_, why = frameAt(data[part.From:])
		}
		c.damage = append(c.damage, Damage{int64(part.From), int64(part.To - part.From), why, part.Torn})
	}
	return c, nil
}

// apply applies an intact frame.
//
// It doesn't compare generations, because Put already did. A lower generation may follow a higher
// one if the removal in between was never written.
func (c *contents) apply(frame []byte) error {
	payload := frame[frameHeaderSize+1:]
	switch k := kind(frame[frameHeaderSize]); k {
	case kindInstance:
		rec := &pb.Instance{}
		if err := proto.Unmarshal(payload, rec); err != nil {
			return fmt.Errorf("a record can't be decoded: %w", err)
		}
		id := rec.GetInstanceId()
		if id == "" {
			return errors.New("a record has no instance id")
		}
		c.held[key{kindInstance, id}] = entry{rec.GetGeneration(), frame, true}
		c.records[id] = rec
	case kindRemoval:
		delete(c.held, key{kindInstance, string(payload)})
		delete(c.records, string(payload))
	case kindMeta:
		name, _, err := parseMeta(payload)
		if err != nil {
			return fmt.Errorf("a meta entry can't be decoded: %w", err)
		}
		c.held[key{kindMeta, name}] = entry{0, frame, true}
	default:
		return fmt.Errorf("an entry has the unknown kind %d", byte(k))
	}
	return nil
}

func (c *contents) recovered() Recovered {
	r := Recovered{Records: make([]*pb.Instance, 0, len(c.records)), Meta: map[string][]byte{}, Damage: c.damage}
	for _, id := range slices.Sorted(maps.Keys(c.records)) {
		r.Records = append(r.Records, c.records[id])
	}
	for k, e := range c.held {
		if k.kind == kindMeta {
			_, value, _ := parseMeta(e.frame[frameHeaderSize+1:]) // apply has checked it
			r.Meta[k.name] = bytes.Clone(value)
		}
	}
	return r
}
