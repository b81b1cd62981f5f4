package raftfsm

import (
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// settingDNS holds the access to the DNS service. It is neither saved nor restored, so a restored
// copy of a cluster can't change the original's records.
const settingDNS = "dns"

// DNS returns a copy of the settings for DNS, or nil.
func (f *FSM) DNS() *pb.DNSSettings {
	s := decodeSetting[pb.DNSSettings](f.Setting(settingDNS))
	if s.GetClusterId() != f.ClusterID() { // version 0.4 saves and restores all settings that it doesn't know
		return nil
	}
	return s
}

// PutDNS returns the command that stores the settings for DNS.
func PutDNS(s *pb.DNSSettings) (*pb.Command, error) {
	raw, err := proto.Marshal(s)
	return PutSetting(settingDNS, base64.StdEncoding.EncodeToString(raw)), err
}
