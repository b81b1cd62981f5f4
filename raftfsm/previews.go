package raftfsm

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const previewPrefix, previewRulesPrefix, removedPreviewPrefix = "preview/", "preview.rules/", "preview.removed/"

// SettingPreviewKey has the random value from which the salts of all previews are derived.
const SettingPreviewKey = "preview.key"

// Preview returns the preview that has this name as an app, or nil.
func (f *FSM) Preview(app string) *pb.Preview {
	return decodeSetting[pb.Preview](f.Setting(previewPrefix + app))
}

// Previews returns all previews, sorted by app.
func (f *FSM) Previews() []*pb.Preview {
	return slices.SortedFunc(maps.Values(settingsBelow[pb.Preview](f, previewPrefix)), func(a, b *pb.Preview) int {
		return strings.Compare(a.GetApp(), b.GetApp())
	})
}

// PreviewRules returns the rules of the apps that have had previews or rules, by app.
func (f *FSM) PreviewRules() map[string]*pb.PreviewRules {
	return settingsBelow[pb.PreviewRules](f, previewRulesPrefix)
}

// PutPreview returns the command that stores a preview.
func PutPreview(p *pb.Preview) (*pb.Command, error) {
	raw, err := proto.Marshal(p)
	return PutSetting(previewPrefix+p.GetApp(), base64.StdEncoding.EncodeToString(raw)), err
}

// DropPreview returns the command that removes the record of a preview.
func DropPreview(app string) *pb.Command { return PutSetting(previewPrefix+app, "") }

// RemovedPreviews returns the previews whose data may still be in the histories.
func (f *FSM) RemovedPreviews() []*pb.Preview {
	return slices.Collect(maps.Values(settingsBelow[pb.Preview](f, removedPreviewPrefix)))
}

// PutRemovedPreview returns the command that stores such a preview.
func PutRemovedPreview(p *pb.Preview) (*pb.Command, error) {
	raw, err := proto.Marshal(p)
	return PutSetting(removedPreviewKey(p), base64.StdEncoding.EncodeToString(raw)), err
}

// DropRemovedPreview returns the command that forgets such a preview.
func DropRemovedPreview(p *pb.Preview) *pb.Command { return PutSetting(removedPreviewKey(p), "") }

func removedPreviewKey(p *pb.Preview) string {
	return removedPreviewPrefix + p.GetOf() + "/" + p.GetApp()
}

// PutPreviewRules returns the command that stores the rules of an app, or deletes empty ones.
func PutPreviewRules(app string, rules *pb.PreviewRules) (*pb.Command, error) {
	raw, err := proto.Marshal(rules)
	return PutSetting(previewRulesPrefix+app, base64.StdEncoding.EncodeToString(raw)), err
}

type messageOf[T any] interface {
	*T
	proto.Message
}

func settingsBelow[T any, M messageOf[T]](f *FSM, prefix string) map[string]M {
	f.mu.RLock()
	defer f.mu.RUnlock()
	all := map[string]M{}
	for key, value := range f.settings {
		if name, ok := strings.CutPrefix(key, prefix); ok {
			if m := decodeSetting[T, M](value); m != nil {
				all[name] = m
			}
		}
	}
	return all
}

func decodeSetting[T any, M messageOf[T]](value string) M {
	m := M(new(T))
	if raw, err := base64.StdEncoding.DecodeString(value); value == "" || err != nil || proto.Unmarshal(raw, m) != nil {
		return nil
	}
	return m
}
