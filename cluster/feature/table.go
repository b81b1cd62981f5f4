package feature

import "slices"

// The features of this version. Released versions read their names, so a name never changes.
var (
	Schedules       = declare("schedule", "schedules")
	StaticFiles     = declare("static", "static files")
	Secrets         = declare("secrets", "secrets")
	RouteRules      = declare("route-rules", "headers, redirects, passwords and rate limits of routes")
	Maintenance     = declare("route-rules", "maintenance")
	ReleaseSteps    = declare("release-steps", "release steps")
	ExactRoutes     = declare("exact-routes", "routes with =")
	Proofs          = declare("proofs", "proofs of instances")
	Spin            = declare("spin", "Spin apps")
	Workers         = declare("workers", "queues and --on-message")
	Backups         = declare("backups", "backups")
	PrivateSubjects = declare("private-subjects", "private subjects")
	Processes       = declare("processes", "processes")
	Logbook         = declare("logbook", "searches in logs")
	Alerts          = declare("alerts", "alerts")
	Objects         = declare("objects", "objects and calls between apps")
	AppData         = declare("app-data", "erasing")
	SmallBlobs      = declare("small-blobs", "small blobs without a claim")
	GrantProofs     = declare("grant-proofs", "proofs of changed grants")
	MeasuredMemory  = declare("measured-memory", "placement by measured memory")
	Exec            = declare("exec", "exec, restarts, and release steps with a volume")
	Previews        = declare("previews", "previews")
	Projects        = declare("projects", "the setting project")
	Restores        = declare("restores", "restores")
	DNSRecords      = declare("dns-records", "DNS records")
	ContentsInS3    = declare("blob-contents-in-s3", "contents in S3")
	BackupRollups   = declare("blob-contents-in-s3", "rollups of backups")
	VolumeFolders   = guardingData(declare("blob-contents-in-s3", "volumes that share their bucket in S3 with another cluster"))
	ThinHistory     = declare("thin-history", "a history that is shortened app by app")
	BackupReach     = declare("thin-history", "the record of a backup's reach")
	PreviewErasure  = declare("thin-history", "erasing the history of previews")
	DatabaseFile    = declare("database-file", "the setting database")
	S3HistoryLimit  = declare("s3-history-limit", "a limit for the history in S3")
	KeepsLastCopy   = declare("s3-history-limit", "keeping the last copy of a content while S3 is silent")
	OneSync         = guardingData(declare("one-sync", "a leader that syncs its log while its followers do"))
	EarlyCommits    = declare("early-commits", "the setting early-commits")
	PlainVariables  = declare("plain-variables", "the rule plain")
	Reach           = declare("reach", "telling how far back apps can be restored")
	StartTimeout    = declare("start-timeout", "the setting start-timeout")
	MaxBody         = declare("http-max-body", "the setting http-max-body")
	WritableFiles   = declare("writable-files", "the setting writable-files")
	WASIProcesses   = declare("wasi-processes", "components as processes")
	Dependencies    = declare("dependencies", "the setting dependencies")
	Scale           = declare("scale", "app scale")
	EarlierSecrets  = declare("earlier-secrets", "earlier values of secrets")
	Trials          = declare("trials", "trials")
	UnlessExists    = declare("unless-exists", "the setting unless-exists")
)

var declared []string

func declare(name, text string) Feature {
	declared = append(declared, name)
	return Feature{Name: name, Text: text}
}

func guardingData(f Feature) Feature {
	f.guardsData = true
	return f
}

// Names returns what a node of this version registers.
func Names() []string { return slices.Compact(slices.Sorted(slices.Values(declared))) }
