package raftfsm

import (
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// PutSecret returns the command that stores a secret.
func PutSecret(s *pb.Secret) (*pb.Command, error) { return secrets.put(s.GetName(), s) }

// DropSecret returns the command that removes a secret.
func DropSecret(name string) *pb.Command { return secrets.drop(name) }

// Secret returns the secret with a name, or nil.
func (f *FSM) Secret(name string) *pb.Secret { return secrets.get(f, name) }

// Secrets returns all secrets by name.
func (f *FSM) Secrets() map[string]*pb.Secret { return secrets.below(f, "") }

// SecretNamesIn returns the names of the secrets in the settings of a snapshot.
func SecretNamesIn(settings map[string]string) (names []string) {
	for key := range settings {
		if k, name := kindOf(key); k == secrets.kind {
			names = append(names, name)
		}
	}
	return names
}

// YieldSecrets removes from now the secrets that a saved state has too, unless they were changed
// after a time. [KeepCurrent] then leaves their saved values.
func YieldSecrets(now, saved *pb.Metadata, after time.Time) {
	for _, name := range SecretNamesIn(saved.GetSettings()) {
		if !secrets.in(now.GetSettings(), name).GetChangedAt().AsTime().After(after) {
			delete(now.GetSettings(), secrets.key+name)
		}
	}
}

// PutStagedSecrets returns the command that replaces the staged secrets of an app.
func PutStagedSecrets(s *pb.StagedSecrets) (*pb.Command, error) {
	if len(s.GetSecrets()) == 0 {
		return stagedSecrets.drop(s.GetApp()), nil
	}
	return stagedSecrets.put(s.GetApp(), s)
}

// StagedSecrets returns the staged secrets of an app, or nil.
func (f *FSM) StagedSecrets(app string) *pb.StagedSecrets { return stagedSecrets.get(f, app) }
