package raftfsm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// kind is a row of table.go.
type kind struct {
	key     string
	saved   bool
	restore rule
	decode  func(value string) proto.Message // nil for text
}

// Whether a backup has a kind of setting.
const inBackup, notInBackup = true, false

// rule says what a restore does with a kind of setting.
type rule int

const (
	keep    rule = iota // the current values stay, and the saved ones are ignored
	fill                // the current values stay, and the saved ones are added where there is none
	replace             // only the saved values count
	join                // the current value is appended to the saved one
)

// kinds has the rows by key.
var kinds = map[string]*kind{}

// unknown is the kind of a key without a row. Nothing says that it would suit another cluster.
var unknown = &kind{saved: notInBackup, restore: keep}

// kindOf returns the kind of a setting, and the name that follows the key of that kind.
func kindOf(key string) (_ *kind, name string) {
	if slash := strings.IndexByte(key, '/'); slash >= 0 {
		key, name = key[:slash+1], key[slash+1:]
	}
	return cmp.Or(kinds[key], unknown), name
}

// text declares a setting with plain text, and returns its key.
func text(key string, isSaved bool, restore rule) string {
	kinds[key] = &kind{key: key, saved: isSaved, restore: restore}
	return key
}

// texts is like text, for settings with names.
//
//nolint:unparam // each row of the table says whether a backup has it
func texts(prefix string, isSaved bool, restore rule) func(name string) (key string) {
	text(prefix, isSaved, restore)
	return func(name string) string { return prefix + name }
}

// PutSetting returns the command that stores a setting, or deletes it if the value is empty.
func PutSetting(key, value string) *pb.Command {
	return &pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: key, Value: value}}}
}

type message[T any] interface {
	*T
	proto.Message
}

// records is a kind of setting whose values are messages. Without a slash in its key, it has only
// the name "".
type records[M proto.Message] struct{ *kind }

// record declares such a kind.
func record[T any, M message[T]](key string, isSaved bool, restore rule) records[M] {
	k := kinds[text(key, isSaved, restore)]
	k.decode = func(value string) proto.Message {
		m := M(new(T))
		if raw, err := base64.StdEncoding.DecodeString(value); value == "" || err != nil || proto.Unmarshal(raw, m) != nil {
			return nil // only encode writes these values
		}
		return m
	}
	return records[M]{k}
}

func (r records[M]) encode(name string, m M) (string, error) {
	raw, err := proto.Marshal(m)
	if err != nil {
		return "", fmt.Errorf("store %s%s: %w", r.key, name, err)
	}
	return base64.StdEncoding.EncodeToString(raw), nil
}

// put returns the command that stores a record. An empty message deletes it.
func (r records[M]) put(name string, m M) (*pb.Command, error) {
	value, err := r.encode(name, m)
	if err != nil {
		return nil, err
	}
	return PutSetting(r.key+name, value), nil
}

func (r records[M]) drop(name string) *pb.Command { return PutSetting(r.key+name, "") }

// get returns a copy of a record, or nil.
func (r records[M]) get(f *FSM, name string) (m M) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return r.copyLocked(f, name)
}

// below returns copies of the records whose names have a prefix, by name.
func (r records[M]) below(f *FSM, prefix string) map[string]M {
	f.mu.RLock()
	defer f.mu.RUnlock()
	all := map[string]M{}
	for name, decoded := range f.records[r.kind] {
		if strings.HasPrefix(name, prefix) && decoded() != nil {
			all[name] = r.copyLocked(f, name)
		}
	}
	return all
}

func (r records[M]) copyLocked(f *FSM, name string) (m M) {
	if decoded := f.records[r.kind][name]; decoded != nil {
		m, _ = proto.Clone(decoded()).(M) // nil if the value is damaged
	}
	return m
}

// in returns a record from the settings of a snapshot, or nil.
func (r records[M]) in(settings map[string]string, name string) M {
	m, _ := r.decode(settings[r.key+name]).(M) // nil if there is none
	return m
}

// setLocked stores a setting, or deletes it if the value is empty. A record is decoded when it is
// first read, since followers read few of them.
func (f *FSM) setLocked(key, value string) {
	k, name := kindOf(key)
	if value == "" {
		delete(f.settings, key)
		delete(f.records[k], name)
		return
	}
	f.settings[key] = value
	if k.decode == nil {
		return
	}
	if f.records[k] == nil {
		f.records[k] = map[string]func() proto.Message{}
	}
	f.records[k][name] = sync.OnceValue(func() proto.Message { return k.decode(value) })
}
