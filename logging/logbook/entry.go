package logbook

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Kinds of entries.
const (
	Stdout    = pb.LogKind_LOG_KIND_STDOUT
	Stderr    = pb.LogKind_LOG_KIND_STDERR
	Remark    = pb.LogKind_LOG_KIND_REMARK
	Request   = pb.LogKind_LOG_KIND_REQUEST
	Timing    = pb.LogKind_LOG_KIND_TIMING
	Run       = pb.LogKind_LOG_KIND_RUN
	Statement = pb.LogKind_LOG_KIND_STATEMENT
	Gap       = pb.LogKind_LOG_KIND_GAP
)

// SlowRequest and SlowStatement are the durations from which these count as slow.
const (
	SlowRequest   = 500 * time.Millisecond
	SlowStatement = 100 * time.Millisecond
)

// Entry holds the fields of a [pb.LogRecord] that differ within a source.
type Entry struct {
	Time      time.Time
	Kind      pb.LogKind
	Level     pb.LogLevel
	Status    int
	Took      time.Duration
	Seq       uint64
	RunDue    int64 // Unix seconds
	RequestID string
	Text      []byte
	Detail    *pb.LogDetail

	continues bool // it is a further line of an error
}

func (e *Entry) track() trackKind {
	if e.Level == Error || e.Level == Warn && e.Kind > Remark {
		return notable
	}
	return routine
}

// fixedSize is the size of the time, the kind, the level and the status.
const fixedSize = 12

// append adds the entry in the form in which it is stored. Its length precedes it.
func (e *Entry) append(b, detail []byte) []byte {
	from := len(b)
	b = binary.LittleEndian.AppendUint64(append(b, 0, 0, 0, 0), uint64(e.Time.UnixNano()))
	b = binary.LittleEndian.AppendUint16(append(b, byte(e.Kind), byte(e.Level)), uint16(e.Status))
	b = protowire.AppendBytes(protowire.AppendBytes(protowire.AppendString(b, e.RequestID), e.Text), detail)
	for _, n := range [...]uint64{uint64(e.Took.Microseconds()), e.Seq, uint64(e.RunDue)} {
		b = binary.AppendUvarint(b, n)
	}
	if e.continues { // earlier versions ignore what follows the numbers
		b = append(b, 1)
	}
	binary.LittleEndian.PutUint32(b[from:], uint32(len(b)-from-4))
	return b
}

// stored is an entry in that form, without its length. Searches read only the fields they need.
type stored []byte

// entries returns the entries that follow each other in some bytes, with their offsets.
func entries(b []byte) iter.Seq2[int, stored] {
	return func(yield func(int, stored) bool) {
		for at := 4; at <= len(b); at += 4 {
			size := int(binary.LittleEndian.Uint32(b[at-4:]))
			if size < fixedSize || size > len(b)-at || !yield(at, b[at:at+size]) {
				return
			}
			at += size
		}
	}
}

func (s stored) time() int64        { return int64(binary.LittleEndian.Uint64(s)) }
func (s stored) kind() pb.LogKind   { return pb.LogKind(s[8]) }
func (s stored) level() pb.LogLevel { return pb.LogLevel(s[9]) }
func (s stored) status() uint32     { return uint32(binary.LittleEndian.Uint16(s[10:])) }

func (s stored) fields() (id, text, detail, numbers []byte) {
	id, rest := cutField(s[fixedSize:])
	text, rest = cutField(rest)
	detail, rest = cutField(rest)
	return id, text, detail, rest
}

func (s stored) numbers() (took time.Duration, seq uint64, due int64) {
	var all [3]uint64
	_, _, _, rest := s.fields()
	for n := range all {
		value, size := binary.Uvarint(rest)
		all[n], rest = value, rest[max(size, 0):]
	}
	return time.Duration(all[0]) * time.Microsecond, all[1], int64(all[2])
}

func (s stored) continues() bool {
	_, _, _, rest := s.fields()
	for range 3 {
		_, size := binary.Uvarint(rest)
		rest = rest[max(size, 0):]
	}
	return len(rest) > 0 && rest[0]&1 != 0
}

// withText returns a copy with another text.
func (s stored) withText(text []byte) stored {
	id, _, detail, numbers := s.fields()
	b := protowire.AppendBytes(bytes.Clone(s[:fixedSize]), id)
	return append(protowire.AppendBytes(protowire.AppendBytes(b, text), detail), numbers...)
}

func cutField(b []byte) (field, rest []byte) {
	field, size := protowire.ConsumeBytes(b)
	if size < 0 {
		return nil, nil
	}
	return field, b[size:]
}

func (s stored) detail() *pb.LogDetail {
	_, _, raw, _ := s.fields()
	if len(raw) == 0 {
		return nil
	}
	d := &pb.LogDetail{}
	if proto.Unmarshal(raw, d) != nil {
		return &pb.LogDetail{Error: "(the details can't be read)"}
	}
	return d
}

func (s stored) record(source *pb.LogSource) *pb.LogRecord {
	id, text, _, _ := s.fields()
	took, seq, due := s.numbers()
	r := &pb.LogRecord{
		Time: timestamppb.New(time.Unix(0, s.time())), Kind: s.kind(), Level: s.level(), Status: s.status(), Source: source,
		RequestId: strings.ToValidUTF8(string(id), "?"), Text: bytes.Clone(text), Seq: seq, Detail: s.detail(),
	}
	if took > 0 {
		r.Took = durationpb.New(took)
	}
	if due != 0 {
		r.RunDueAt = &timestamppb.Timestamp{Seconds: due}
	}
	return r
}
