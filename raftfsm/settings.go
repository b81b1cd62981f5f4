package raftfsm

import (
	"fmt"
	"strconv"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SettingReplicas is the setting that records the founding of the group that replicates keys: its
// number and the founding node. It is never reverted.
const SettingReplicas = "kv.replicas"

// SettingDatabases is the same for the group that replicates databases.
const SettingDatabases = "sql.replicas"

// SettingClusterName is the setting with the cluster's name. Without it, the name is
// DefaultClusterName.
const (
	SettingClusterName = "cluster.name"
	DefaultClusterName = "wasmatrix"
)

// SettingDrained returns the setting that marks a node as drained. The node's state can't do that,
// because it changes when the node leaves, is lost and returns.
func SettingDrained(nodeID string) string { return drainedPrefix + nodeID }

const drainedPrefix = "node.drained/"

// SettingDisplaced is the setting that lists the instances that drains have moved, until they have
// returned to their nodes.
const SettingDisplaced = "node.displaced"

// SettingLeastVoters is the setting with the number of voters below which the cluster doesn't go by
// itself. Without it, the number is 1.
const SettingLeastVoters = "voters.least"

// SettingRemoved returns the setting that marks a node that an operator has removed. Its value is
// Removing while the node hands its vote and data over, and then Removed.
func SettingRemoved(nodeID string) string { return removedPrefix + nodeID }

const removedPrefix = "node.removed/"

// The values of [SettingRemoved].
const (
	Removing = "removing"
	Removed  = "removed"
)

// SettingMaintenance returns the setting that marks an app whose routes answer with status 503.
func SettingMaintenance(app string) string { return "app.maintenance/" + app }

// SettingRoutedHosts is the setting with a line for each host that routes have or had. Each line
// ends with a line break, and later lines replace earlier ones for the same host.
const SettingRoutedHosts = "route.hosts"

// SettingHeld returns the setting that marks an app whose schedules a restore has held.
func SettingHeld(app string) string { return heldPrefix + app }

const heldPrefix = "app.held/"

// SettingCompleted is the setting that lists the components whose commands have done their work.
const SettingCompleted = "app.completed"

// SettingBackupMissed is the setting that marks a cluster that was restored from another one. It
// should have a backup, until somebody stops that.
const SettingBackupMissed = "backup.missed"

// PutSetting returns the command that stores a setting, or deletes it if the value is empty.
func PutSetting(key, value string) *pb.Command {
	return &pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: key, Value: value}}}
}

// FoundingValue returns the value of [SettingReplicas] or [SettingDatabases] for a founding.
func FoundingValue(generation uint64, founderID string) string {
	return fmt.Sprintf("%d/%s", generation, founderID)
}

// Founding returns the founding that one of these settings records, if there is one.
func (f *FSM) Founding(setting string) (generation uint64, founderID string, ok bool) {
	number, founderID, ok := strings.Cut(f.Setting(setting), "/")
	generation, err := strconv.ParseUint(number, 10, 64)
	return generation, founderID, ok && err == nil
}
