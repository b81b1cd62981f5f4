package raftfsm

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The restores of apps are stored as settings, like releases.
const appRestorePrefix = "app-restore/"

func appRestoreKey(r *pb.Restore) string {
	return appRestorePrefix + r.GetApp() + "/" + r.GetRestoreId()
}

// PutAppRestore returns the command that stores a restore or a clone.
func PutAppRestore(r *pb.Restore) (*pb.Command, error) {
	raw, err := proto.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("store the restore of %s: %w", r.GetApp(), err)
	}
	return putSetting(appRestoreKey(r), base64.StdEncoding.EncodeToString(raw)), nil
}

// DropAppRestore returns the command that removes a restore.
func DropAppRestore(r *pb.Restore) *pb.Command { return putSetting(appRestoreKey(r), "") }

// AppRestores returns the restores and clones of all apps, newest first.
func (f *FSM) AppRestores() (all []*pb.Restore) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for key, value := range f.settings {
		if !strings.HasPrefix(key, appRestorePrefix) {
			continue
		}
		r := &pb.Restore{}
		if raw, err := base64.StdEncoding.DecodeString(value); err == nil && proto.Unmarshal(raw, r) == nil {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *pb.Restore) int { return b.GetStartedAt().AsTime().Compare(a.GetStartedAt().AsTime()) })
	return all
}

// ActiveRestore returns the restore or clone in progress that changes an app's data, or nil.
func (f *FSM) ActiveRestore(app string) *pb.Restore {
	for _, r := range f.AppRestores() {
		if r.GetApp() == app && r.GetPhase() != pb.Restore_PHASE_ENDED {
			return r
		}
	}
	return nil
}
