package raftfsm

import (
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// settingBlobStorage says where the contents of blobs belong, and has credentials. Snapshots
// contain it, because their blobs may not fit on the disks. A restore doesn't replace a cluster's
// own value.
const settingBlobStorage = "blob.storage"

// PutBlobStorage returns the command that stores where the contents of blobs belong.
func PutBlobStorage(s *pb.BlobStorageSettings) (*pb.Command, error) {
	raw, err := proto.Marshal(s)
	// The decoder ignores the newline. It keeps the choice of the disks from being an empty value.
	return PutSetting(settingBlobStorage, base64.StdEncoding.EncodeToString(raw)+"\n"), err
}

// BlobStorage returns a copy of that setting.
func (f *FSM) BlobStorage() *pb.BlobStorageSettings {
	return BlobStorageIn(map[string]string{settingBlobStorage: f.Setting(settingBlobStorage)})
}

// BlobStorageIn is like [FSM.BlobStorage], for the settings of a snapshot.
func BlobStorageIn(settings map[string]string) *pb.BlobStorageSettings {
	s := &pb.BlobStorageSettings{}
	if raw, err := base64.StdEncoding.DecodeString(settings[settingBlobStorage]); err != nil || proto.Unmarshal(raw, s) != nil {
		return &pb.BlobStorageSettings{} // only PutBlobStorage writes it
	}
	return s
}
