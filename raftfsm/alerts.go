package raftfsm

import (
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// settingAlerts holds the receivers of alerts. Their URLs are secrets.
const settingAlerts = "alerts"

// Alerts returns where the cluster reports its problems.
func (f *FSM) Alerts() *pb.Alerts {
	return AlertsIn(map[string]string{settingAlerts: f.Setting(settingAlerts)})
}

// AlertsIn is like [FSM.Alerts], for the settings of a snapshot.
func AlertsIn(settings map[string]string) *pb.Alerts {
	all := &pb.Alerts{}
	if raw, err := base64.StdEncoding.DecodeString(settings[settingAlerts]); err != nil || proto.Unmarshal(raw, all) != nil {
		return nil // only this file writes it
	}
	return all
}

// PutAlerts returns the command that stores them.
func PutAlerts(all *pb.Alerts) (*pb.Command, error) {
	raw, err := proto.Marshal(all)
	return PutSetting(settingAlerts, base64.StdEncoding.EncodeToString(raw)), err
}
