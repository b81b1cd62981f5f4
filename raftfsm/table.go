package raftfsm

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// This table has every kind of setting: its key, its type, whether a backup has it, and what a
// restore does with it. A key that ends with a slash is followed by a name. Keys and values are
// stored data, so they never change.

// The records, which are messages in Base64.
var (
	// [FSM.Apps] saves the releases: those of a hundred apps would be too large for one message.
	releases    = record[pb.Release]("release/", notInBackup, keep)
	updates     = record[pb.Update]("update/", inBackup, keep)
	appRestores = record[pb.Restore]("app-restore/", notInBackup, keep)
	erasures    = record[pb.Erasures]("history.erasures", notInBackup, keep)

	// A real app may have the name of a saved preview by now.
	previews        = record[pb.Preview]("preview/", inBackup, keep)
	removedPreviews = record[pb.Preview]("preview.removed/", notInBackup, keep)
	previewRules    = record[pb.PreviewRules]("preview.rules/", inBackup, replace)

	// A secret may have been changed because it leaked.
	secrets = record[pb.Secret]("secret/", inBackup, fill)
	// They are no part of their release, which any viewer can read.
	stagedSecrets = record[pb.StagedSecrets]("staged-secrets/", notInBackup, keep)

	alerts = record[pb.Alerts]("alerts", inBackup, fill)
	// The blobs of a backup may not fit on the disks.
	blobStorage = record[pb.BlobStorageSettings]("blob.storage", inBackup, fill)
	// A restored copy of a cluster must not change the original's DNS records, nor write to its
	// backup.
	dns           = record[pb.DNSSettings]("dns", notInBackup, keep)
	runningBackup = record[pb.BackupSettings]("backup.running", notInBackup, keep)
	// See [SetBootstrap].
	bootstrap = record[pb.Bootstrap]("restore.bootstrap", notInBackup, replace)
)

// The settings that are plain text.
var (
	// SettingClusterName has the cluster's name. Without it, the name is [DefaultClusterName].
	SettingClusterName = text("cluster.name", inBackup, fill)
	// SettingReplicas records the founding of the group that replicates keys: see [FoundingValue].
	// With a saved one, the group would keep waiting for a founder of another cluster.
	SettingReplicas = text("kv.replicas", inBackup, keep)
	// SettingDatabases is the same for the group that replicates databases.
	SettingDatabases = text("sql.replicas", inBackup, keep)
	// SettingLeastVoters has the number of voters below which the cluster doesn't go by itself.
	// Without it, the number is 1.
	SettingLeastVoters = text("voters.least", inBackup, keep)
	// SettingSeeded is set once a new cluster has got its default providers.
	SettingSeeded = text("providers.seeded", inBackup, replace)
	// SettingBackupMissed marks a cluster that was restored from another one. It should have a
	// backup, until somebody stops that.
	SettingBackupMissed = text("backup.missed", notInBackup, keep)

	// SettingDrained marks a node, by its id, as drained. The node's state can't do that, because it
	// changes when the node leaves, is lost and returns.
	SettingDrained = texts("node.drained/", inBackup, keep)
	// SettingRemoved marks a node, by its id, that an operator has removed. Its value is [Removing]
	// while the node hands its vote and data over, and then [Removed].
	SettingRemoved = texts("node.removed/", inBackup, keep)
	// SettingDisplaced lists the instances that drains have moved, until they have returned.
	SettingDisplaced = text("node.displaced", notInBackup, keep)

	// SettingAdopted marks a cluster whose leaders ask for the proofs of instances. It lists the
	// instances that older versions have started without one.
	SettingAdopted = text("instances.adopted", inBackup, keep)
	// SettingAdoptedGrants is the same for the proofs of changed grants.
	SettingAdoptedGrants = text("instances.adopted-grants", inBackup, keep)

	// SettingMaintenance marks an app whose routes answer with status 503.
	SettingMaintenance = texts("app.maintenance/", inBackup, replace)
	// SettingHeld marks an app whose schedules a restore has held.
	SettingHeld = texts("app.held/", inBackup, keep)
	// SettingCompleted lists the components whose commands have done their work.
	SettingCompleted = text("app.completed", notInBackup, keep)
	// SettingRoutedHosts has a line for each host that routes have or had. Each line ends with a line
	// break, and later lines replace earlier ones for the same host.
	SettingRoutedHosts = text("route.hosts", inBackup, join)
	// SettingPreviewKey has the random value from which the salts of all previews are derived.
	SettingPreviewKey = text("preview.key", inBackup, fill)
)

// DefaultClusterName is the name of a cluster without [SettingClusterName].
const DefaultClusterName = "wasmatrix"

// The values of [SettingRemoved].
const (
	Removing = "removing"
	Removed  = "removed"
)
