package raftfsm

import (
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Secrets are stored as settings, so the format of the log and of snapshots is that of older
// versions.
const secretPrefix = "secret/"

// PutSecret returns the command that stores a secret.
func PutSecret(s *pb.Secret) (*pb.Command, error) {
	raw, err := proto.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("store the secret %s: %w", s.GetName(), err)
	}
	return putSetting(secretPrefix+s.GetName(), base64.StdEncoding.EncodeToString(raw)), nil
}

// DropSecret returns the command that removes a secret.
func DropSecret(name string) *pb.Command { return putSetting(secretPrefix+name, "") }

// Secret returns the secret with a name, or nil.
func (f *FSM) Secret(name string) *pb.Secret { return readSecret(f.Setting(secretPrefix + name)) }

// Secrets returns all secrets by name.
func (f *FSM) Secrets() map[string]*pb.Secret {
	f.mu.RLock()
	defer f.mu.RUnlock()
	all := map[string]*pb.Secret{}
	for key, value := range f.settings {
		if !strings.HasPrefix(key, secretPrefix) {
			continue
		}
		if s := readSecret(value); s != nil {
			all[s.GetName()] = s
		}
	}
	return all
}

// SecretNamesIn returns the names of the secrets in the settings of a snapshot.
func SecretNamesIn(settings map[string]string) (names []string) {
	for key := range settings {
		if name, ok := strings.CutPrefix(key, secretPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func readSecret(value string) *pb.Secret {
	s := &pb.Secret{}
	raw, err := base64.StdEncoding.DecodeString(value)
	if value == "" || err != nil || proto.Unmarshal(raw, s) != nil { // only PutSecret writes it
		return nil
	}
	return s
}

// Staged secrets are no part of their release, because older versions would show them with it.
const stagedPrefix = "staged-secrets/"

// PutStagedSecrets returns the command that replaces the staged secrets of an app.
func PutStagedSecrets(s *pb.StagedSecrets) (*pb.Command, error) {
	if len(s.GetSecrets()) == 0 {
		return putSetting(stagedPrefix+s.GetApp(), ""), nil
	}
	raw, err := proto.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("store the secrets of %s: %w", s.GetApp(), err)
	}
	return putSetting(stagedPrefix+s.GetApp(), base64.StdEncoding.EncodeToString(raw)), nil
}

// StagedSecrets returns the staged secrets of an app, or nil.
func (f *FSM) StagedSecrets(app string) *pb.StagedSecrets {
	s := &pb.StagedSecrets{}
	raw, err := base64.StdEncoding.DecodeString(f.Setting(stagedPrefix + app))
	if len(raw) == 0 || err != nil || proto.Unmarshal(raw, s) != nil { // only PutStagedSecrets writes it
		return nil
	}
	return s
}
