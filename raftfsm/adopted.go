package raftfsm

import (
	"encoding/base64"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SettingAdopted is the setting that marks a cluster whose leaders ask for the proofs of instances.
// It lists the instances that older versions have started without one.
const SettingAdopted = "instances.adopted"

// SettingAdoptedGrants is the same for the proofs of changed grants.
const SettingAdoptedGrants = "instances.adopted-grants"

// adoptedFormat begins the value, which must not be empty.
const adoptedFormat = "1:"

// PutAdopted returns the command that stores one of these settings.
func PutAdopted(setting string, list []byte) *pb.Command {
	return putSetting(setting, adoptedFormat+base64.StdEncoding.EncodeToString(list))
}

// ReadAdopted returns the list in the value of one of these settings.
func ReadAdopted(value string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(strings.TrimPrefix(value, adoptedFormat))
}
