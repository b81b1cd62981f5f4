package capability

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// providerType declares a type of provider. Each type registers one in its file type_NAME.go.
// Grants, settings, placement, metrics, help texts and shell completion derive from it, so they
// name no type themselves.
type providerType struct {
	name        string
	help        Help
	permissions []permission
	backends    []backend // the first is the default; it needs no server, and isn't placed [OnOneNode]

	// group stores the data of the backend that is placed [OnVoters]. Backups copy whole groups, so
	// they contain that data. It is empty for a type without such a backend.
	group Group

	defaults       Settings
	longestTimeout time.Duration
	quotas         []quota
	settings       []setting // other than the backend, the timeout and the quotas
	// check returns an error if valid settings don't fit together. It may be nil.
	check func(*Settings) error

	// The operations, as reported to an [Observer]. Those in sessionOperations never call a provider.
	operations, sessionOperations []string

	// A type needs these if a session holds something for it between calls. Each may be nil.
	revoke func(s *Session, now *Rights) // ends what the rights don't allow; s.mu is held
	follow func(s, earlier *Session)     // see [Session.Follow]
	close  func(s *Session)
}

// Help describes a type of provider in the help of the command line.
type Help struct {
	Provides    string // a few words, such as "key-value stores"
	Permissions string // one line
	Backends    string // one or more lines
	Settings    string // other than the backend and the timeout; empty for none
}

// Group is a Raft group on the voters that stores data of guests. Several types may share one.
type Group string

// The groups.
const (
	KeysGroup      Group = "keys"
	DatabasesGroup Group = "databases"
)

// types has the registered types, sorted by name. It doesn't change after the package's start.
var types []*providerType

// register adds a type. It has a result so that the declaration of a variable can call it.
func register(t providerType) struct{} { //nolint:unparam // see above
	types = append(types, &t)
	slices.SortFunc(types, func(a, b *providerType) int { return strings.Compare(a.name, b.name) })
	return struct{}{}
}

// typeNamed returns the type with a name, or an empty one if this version doesn't know it.
func typeNamed(name string) *providerType {
	for _, t := range types {
		if t.name == name {
			return t
		}
	}
	return &providerType{}
}

func findType(name string) (*providerType, error) {
	t := typeNamed(name)
	if t.name == "" {
		return nil, fmt.Errorf("unknown provider type %q; use one of %s", name, strings.Join(Types(), ", "))
	}
	return t, nil
}

// Types returns the names of all provider types, sorted.
func Types() []string {
	names := make([]string, 0, len(types))
	for _, t := range types {
		names = append(names, t.name)
	}
	return names
}

// HelpOf returns the help of a provider type.
func HelpOf(providerType string) Help { return typeNamed(providerType).help }

// GroupOf returns the group that stores the data of a type's providers that are placed [OnVoters].
// It returns "" if the type has no such backend.
func GroupOf(providerType string) Group { return typeNamed(providerType).group }

// Operations returns the operations that are reported to an [Observer], by provider type.
func Operations() map[string][]string {
	all := make(map[string][]string, len(types))
	for _, t := range types {
		all[t.name] = slices.Concat(t.operations, t.sessionOperations)
	}
	return all
}

// CallsProvider reports whether an operation calls a provider. The session carries out the others
// by itself, such as the wait for a message.
func CallsProvider(providerType, operation string) bool {
	return !slices.Contains(typeNamed(providerType).sessionOperations, operation)
}
