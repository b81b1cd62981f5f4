package replica

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// commandVersion is the first byte of each command. All replicas reject other versions.
const commandVersion = 1

// operation is the kind of a command.
type operation byte

const (
	opSet       operation = 1
	opDelete    operation = 2
	opIncrement operation = 3
	opSweep     operation = 4 // removes expired keys
)

// CallID identifies a write, so that a repetition is recognized. Calls with the zero CallID are not
// remembered.
type CallID [16]byte

// command is one entry of the log. It is encoded as the version, the operation, the call's id and
// the time. Writes add the provider, the bucket and the key, then the arguments of the operation.
// Integers are big-endian or varints, strings are prefixed with their length, and the value takes
// the rest.
type command struct {
	Op     operation
	CallID CallID
	Now    int64 // the leader's clock in Unix nanoseconds, used to expire keys

	Provider, Bucket, Key string

	TTL        time.Duration
	IfRevision *uint64
	By         int64
	Limit      uint64 // of a sweep
	Value      []byte // shared with the encoded command

	settles bool // it must fail, and needs no space; not encoded
}

const (
	maxName = 255 // bytes of a provider's id or a bucket's name
	noMatch = 0   // no revision is required
	match   = 1
)

var errCommand = errors.New("the command is damaged or has an unknown version")

// encode returns the encoded command.
func (c *command) encode() []byte {
	b := make([]byte, 0, 2+len(c.CallID)+8+len(c.Provider)+len(c.Bucket)+len(c.Key)+6+binary.MaxVarintLen64*2+len(c.Value))
	b = append(b, commandVersion, byte(c.Op))
	b = append(b, c.CallID[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Now))
	if c.Op == opSweep {
		return binary.AppendUvarint(b, c.Limit)
	}
	for _, s := range []string{c.Provider, c.Bucket, c.Key} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	switch c.Op {
	case opSet:
		b = binary.AppendUvarint(b, uint64(c.TTL))
		b = appendMatch(b, c.IfRevision)
		b = append(b, c.Value...)
	case opDelete:
		b = appendMatch(b, c.IfRevision)
	case opIncrement:
		b = binary.AppendVarint(b, c.By)
	}
	return b
}

func appendMatch(b []byte, revision *uint64) []byte {
	if revision == nil {
		return append(b, noMatch)
	}
	return binary.AppendUvarint(append(b, match), *revision)
}

// decode decodes a command and rejects anything that encode doesn't produce.
func decode(b []byte) (c command, err error) {
	const head = 2 + len(c.CallID) + 8
	if len(b) < head || b[0] != commandVersion {
		return c, errCommand
	}
	c.Op = operation(b[1])
	copy(c.CallID[:], b[2:])
	c.Now = int64(binary.BigEndian.Uint64(b[head-8:]))
	r := fields{rest: b[head:]}
	if c.Op != opSweep {
		c.Provider, c.Bucket, c.Key = r.text(maxName), r.text(maxName), r.text(capability.MaxKey)
	}
	switch c.Op {
	case opSet:
		c.TTL = time.Duration(r.uvarint(math.MaxInt64))
		c.IfRevision = r.match()
		c.Value, r.rest = r.rest, nil
		if len(c.Value) > capability.MaxValue {
			return c, errCommand
		}
	case opDelete:
		c.IfRevision = r.match()
	case opIncrement:
		c.By = r.varint()
	case opSweep:
		c.Limit = r.uvarint(math.MaxInt32)
	default:
		return c, errCommand
	}
	if r.damaged || len(r.rest) > 0 {
		return c, errCommand
	}
	return c, nil
}

// print returns a fingerprint that a repetition shares with the first call. It detects a call id
// that is reused for another call.
func (c *command) print() uint32 {
	h := fnv.New32a()
	_, _ = h.Write(append(path(c.Provider, c.Bucket, c.Key), byte(c.Op))) // never fails
	return h.Sum32()
}

// fields reads the fields of an encoded command. After an error it returns only zero values.
type fields struct {
	rest    []byte
	damaged bool
}

func (r *fields) fail() {
	r.rest, r.damaged = nil, true
}

func (r *fields) uvarint(most uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > most {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *fields) varint() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *fields) text(most int) string {
	n := r.uvarint(uint64(most))
	if n > uint64(len(r.rest)) {
		r.fail()
		return ""
	}
	s := string(r.rest[:n])
	r.rest = r.rest[n:]
	return s
}

func (r *fields) match() *uint64 {
	if len(r.rest) == 0 {
		r.fail()
		return nil
	}
	has := r.rest[0]
	r.rest = r.rest[1:]
	switch has {
	case noMatch:
		return nil
	case match:
		v := r.uvarint(math.MaxUint64)
		return &v
	}
	r.fail()
	return nil
}

// answer is the result of a write. It is small because many answers are remembered.
type answer struct {
	Code   code
	Number uint64 // the revision, the sum, or whether there was something to remove
}

// code is the kind of an answer. The values are stored in snapshots.
type code byte

const (
	done       code = 0
	conflict   code = 1 // Number is the current revision of the key
	notNumber  code = 2
	overflow   code = 3
	refused    code = 4 // the command is damaged
	otherCall  code = 5 // the call's id was already used for another call
	storeBroke code = 6 // this node's working store is not writable; never remembered
)

// err returns the answer as an error, or nil if the write succeeded.
func (a answer) err() error {
	switch a.Code {
	case done:
		return nil
	case conflict:
		if a.Number == 0 {
			return capability.Errorf(capability.Conflict, "the key does not exist")
		}
		return capability.Errorf(capability.Conflict, "the key has revision %d", a.Number)
	case notNumber:
		return capability.Errorf(capability.InvalidRequest, "%w", decimal.ErrNotNumber)
	case overflow:
		return capability.Errorf(capability.InvalidRequest, "%w", decimal.ErrOverflow)
	case refused:
		return capability.Errorf(capability.Internal, "%w", errCommand)
	case otherCall:
		return capability.Errorf(capability.InvalidRequest, "the call id was already used for another call")
	case storeBroke:
		return capability.Errorf(capability.Unavailable, "this node is rebuilding its store; the write may have taken effect")
	}
	return capability.Errorf(capability.Internal, "unknown answer code %d", a.Code)
}
