package raftfsm

import (
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const settingErasures = "history.erasures"

// Erasures returns what the voters must remove from their histories.
func (f *FSM) Erasures() *pb.Erasures {
	all := &pb.Erasures{}
	if raw, err := base64.StdEncoding.DecodeString(f.Setting(settingErasures)); err != nil || proto.Unmarshal(raw, all) != nil {
		return nil // only this file writes it
	}
	return all
}

// PutErasures returns the command that stores them.
func PutErasures(all *pb.Erasures) (*pb.Command, error) {
	raw, err := proto.Marshal(all)
	return PutSetting(settingErasures, base64.StdEncoding.EncodeToString(raw)), err
}
