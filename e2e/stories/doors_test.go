package stories

import "testing"

// door is an RPC, or a way in which a request gets to a guest.
type door struct {
	name string
	// who lists those who get in. The test also tries all others.
	//
	// For RPCs, they are an outsider, users with the three roles, nodes with the two roles, the local
	// user of a voter, and the token of an app. With :own, they get nothing of other nodes or apps.
	//
	// For guests, they are a client, an app with the permission http:app, a stranger, which is an app
	// without it, and the two nodes. With :login, they need the route's password.
	who string
	// through names the functions that pass the request on, or start the guest.
	through string

	// The other fields are for the ways to a guest of testdata/doors/bank.
	component, path string
	inside          string // a part of the status and the body for those who get in
}

const withLogin = "client:login app:login agent:login voter:login"

// doors lists all of them. Voters can call nearly everything, because they have the cluster's
// secrets. So can whoever uses the socket of a voter.
var doors = []door{
	{name: "a route", who: "client app agent voter", component: "inner", path: "/open", inside: "in inner",
		through: "Server.ServeHTTP Server.serveHere Agent.Serve handlers.serve handlers.serveGuest handlers.answer"},
	{name: "an internal route", who: "app voter", component: "inner", path: "/inner", inside: "in inner"},
	{name: "a route with a password", who: withLogin, component: "web", path: "/", inside: "in fetch"},
	{name: "a WebSocket", who: withLogin, component: "web", path: "/socket", inside: "101 Switching"},
	{name: "a process", who: withLogin, component: "process", path: "/process", inside: "in process",
		through: "handlers.serveProcess"},
	{name: "static files", who: withLogin, component: "files", path: "/files/page.txt", inside: "in files",
		through: "handlers.serveSite"},
	{name: "a redirect", who: "client:login agent:login voter:login", component: "old", path: "/old", inside: "308 Permanent",
		through: "redirect.Serve"},
	{name: "a signed URL", who: withLogin, component: "web", path: "/signed?wasmatrix-blob=x", inside: "no grant for blobs",
		through: "handlers.serveSigned"},
	{name: "a binding with props", who: "app:login voter:login", component: "web", path: "/props", inside: "in props"},
	{name: "a named entrypoint", who: "app:login voter:login", component: "web", path: "/named", inside: "in named"},
	{name: "a method", who: "app voter", component: "web", path: "/method", inside: "in method", through: "Agent.serveCall"},
	{name: "an object", who: "app voter", component: "web", path: "/object", inside: "in object", through: "handlers.runObject"},

	{name: "AccessService/AdmitNode", who: "outsider viewer operator admin agent voter"},
	{name: "AccessService/GetTrust", who: "agent voter"},
	{name: "AccessService/GetAuthority", who: "viewer operator admin voter"},
	{name: "AccessService/GetJoinToken", who: "admin voter"},
	{name: "AccessService/RevokeNode", who: "admin voter"},
	{name: "AccessService/CreateToken", who: "admin voter"},
	{name: "AccessService/ListTokens", who: "admin voter"},
	{name: "AccessService/RevokeToken", who: "admin voter"},

	{name: "ControlPlaneService/StartInstance", who: "operator admin voter"},
	{name: "ControlPlaneService/StopInstance", who: "operator admin voter"},
	{name: "ControlPlaneService/UpdateInstances", who: "operator admin voter"},
	{name: "ControlPlaneService/AssignCapability", who: "operator admin voter"},
	{name: "ControlPlaneService/RevokeCapability", who: "operator admin voter"},
	{name: "ControlPlaneService/QueryInstance", who: "viewer operator admin agent voter token:own"},
	{name: "ControlPlaneService/ListInstances", who: "viewer operator admin agent voter token"},
	{name: "ControlPlaneService/WatchEvents", who: "viewer operator admin agent voter"},
	{name: "ControlPlaneService/GetClusterStatus", who: "viewer operator admin agent voter token"},
	{name: "ControlPlaneService/ListMembers", who: "viewer operator admin agent voter token"},
	{name: "ControlPlaneService/GetHistory", who: "viewer operator admin agent voter"},
	{name: "ControlPlaneService/ListRoutes", who: "viewer operator admin agent voter"},
	{name: "ControlPlaneService/FollowLogs", who: "viewer operator admin agent:own voter token:own"},
	{name: "ControlPlaneService/DrainNode", who: "admin agent:own voter"},
	{name: "ControlPlaneService/Rebalance", who: "admin voter"},
	{name: "ControlPlaneService/RegisterNode", who: "agent:own voter"},
	{name: "ControlPlaneService/RenewContact", who: "agent:own voter"},
	{name: "ControlPlaneService/ReportStatus", who: "agent:own voter"},
	{name: "ControlPlaneService/CheckTerm", who: "agent voter"},
	{name: "ControlPlaneService/CheckNode", who: "voter"},
	{name: "ControlPlaneService/ListCopies", who: "voter"},

	{name: "LogService/SearchLogs", who: "viewer operator admin agent:own voter token:own"},
	{name: "LogService/ReadLogbook", who: "agent:own voter"},

	{name: "DNSService/SetDNS", who: "admin voter"},
	{name: "DNSService/RemoveDNS", who: "admin voter"},
	{name: "DNSService/CheckDNS", who: "voter"},
	{name: "DNSService/GetDNSStatus", who: "viewer operator admin voter"},
	{name: "AlertService/AddAlert", who: "admin voter"},
	{name: "AlertService/RemoveAlert", who: "admin voter"},
	{name: "AlertService/TestAlerts", who: "admin voter"},
	{name: "AlertService/ListAlerts", who: "viewer operator admin voter"},
	{name: "AlertService/ShareNotices", who: "voter"},

	{name: "KeyService/ListKeys", who: "operator admin voter token:own"},
	{name: "KeyService/GetKey", who: "operator admin voter token:own"},
	{name: "KeyService/PutKey", who: "operator admin voter token:own"},
	{name: "KeyService/DeleteKey", who: "operator admin voter token:own"},
	{name: "DataService/GetReach", who: "voter"},
	{name: "DataService/ListKeyBuckets", who: "operator admin voter token"},

	{name: "AppService/PlanRelease", who: "viewer operator admin voter token:own"},
	{name: "AppService/StartRelease", who: "operator admin voter token:own"},
	{name: "AppService/RestoreApp", who: "admin voter"},
	{name: "AppService/WaitRelease", who: "viewer operator admin voter token:own"},
	{name: "AppService/ListApps", who: "viewer operator admin agent voter token"},
	{name: "AppService/CancelRelease", who: "operator admin voter token:own"},
	{name: "AppService/SetMaintenance", who: "operator admin voter token:own"},
	{name: "AppService/StartExec", who: "operator admin voter token:own"},
	{name: "AppService/ContinueExec", who: "operator admin voter token:own"},

	{name: "TrialService/TryRelease", who: "operator admin voter token:own"},
	{name: "TrialService/CancelTrials", who: "operator admin voter token:own"},
	{name: "NodeTrialService/RunTrial", who: "voter"},

	{name: "RestoreService/StartRestore", who: "operator admin voter token:own"},
	{name: "RestoreService/WaitRestore", who: "viewer operator admin voter token:own"},
	{name: "RestoreService/CancelRestore", who: "operator admin voter token:own"},
	{name: "RestoreService/FinishUpload", who: "admin voter"},

	{name: "ModuleService/StatModule", who: "operator admin agent voter token"},
	{name: "ModuleService/PushModule", who: "operator admin agent voter token"},
	{name: "ModuleService/FetchModule", who: "agent voter"},
	{name: "ModuleService/DescribeFiles", who: "operator admin voter token"},
	{name: "ModuleService/ListModules", who: "viewer operator admin agent voter"},
	{name: "ModuleService/KeepModules", who: "voter"},
	{name: "ModuleService/EnsureModule", who: "voter"},
	{name: "ModuleService/DropModule", who: "voter"},
	{name: "CatalogService/ListCatalog", who: "viewer operator admin agent voter"},
	{name: "CatalogService/RemoveModule", who: "operator admin voter"},

	{name: "ScheduleService/TriggerRun", who: "operator admin voter token:own"},
	{name: "ScheduleService/ReleaseSchedules", who: "operator admin voter token:own"},
	{name: "ScheduleService/ClaimRun", who: "agent:own voter"},
	{name: "ScheduleService/KeepClaim", who: "voter"},

	{name: "NodeAgentService/StartInstance", who: "voter", through: "guests.newPool guests.runProgram guests.tryOutCommand"},
	{name: "NodeAgentService/StopInstance", who: "voter"},
	{name: "NodeAgentService/QueryInstance", who: "voter"},
	{name: "NodeAgentService/TryInstance", who: "voter"},
	{name: "NodeAgentService/StartRun", who: "voter", through: "guests.launchCommand"},
	{name: "NodeAgentService/ExchangeExec", who: "voter"},
	{name: "NodeAgentService/RenewSecrets", who: "voter"},
	{name: "NodeAgentService/ListInstances", who: "voter"},
	{name: "NodeAgentService/StreamLogs", who: "voter"},
	{name: "NodeAgentService/ChangeGrants", who: "voter"},
	{name: "NodeAgentService/SetProviders", who: "voter"},
	{name: "NodeAgentService/InvokeCapability", who: "agent:own voter"},
	{name: "NodeAgentService/SubscribeCapability", who: "agent:own voter"},
	{name: "NodeAgentService/ExchangeHTTP", who: "agent:own voter"},
	{name: "NodeAgentService/RunSQL", who: "agent:own voter"},

	{name: "SecretService/SetSecret", who: "operator admin voter token:own"},
	{name: "SecretService/CompareSecret", who: "operator admin voter token:own"},
	{name: "SecretService/RemoveSecret", who: "operator admin voter token:own"},
	{name: "SecretService/ListSecrets", who: "viewer operator admin voter token"},
	{name: "SecretService/FetchSecrets", who: "agent:own voter"},
	{name: "SecretService/FetchURLKey", who: "agent:own voter"},

	{name: "DataService/ListDatabases", who: "viewer operator admin agent voter token"},
	{name: "DataService/PlanMigrations", who: "viewer operator admin voter token:own"},
	{name: "DataService/SettleMigrations", who: "operator admin voter token:own"},
	{name: "DataService/ApplyMigration", who: "operator admin voter token:own"},
	{name: "DataService/UseDatabase", who: "operator admin voter token:own"},
	{name: "DataService/DumpDatabase", who: "operator admin voter token:own"},
	{name: "DataService/LoadDatabase", who: "operator admin voter token:own"},
	{name: "DataService/CompareDatabases", who: "operator admin voter token:own"},
	{name: "DataService/RestoreBuckets", who: "operator admin voter token:own"},
	{name: "DataService/CheckRestoreFence", who: "agent voter"},
	{name: "DataService/SetStoreNames", who: "operator admin voter token:own"},
	{name: "DataService/GetStoreNames", who: "viewer operator admin voter token:own"},
	{name: "AppService/EraseHistory", who: "admin voter"},
	{name: "BlobReplicaService/KeepBlobContents", who: "voter"},
	{name: "DataService/DumpBlob", who: "admin voter"},
	{name: "DataService/ListLostContents", who: "admin voter"},
	{name: "DataService/RepairContent", who: "admin voter"},
	{name: "DataService/RestoreDatabase", who: "operator admin voter token:own"},
	{name: "DataService/DeleteDatabase", who: "operator admin voter token:own"},
	{name: "DataService/ListQueues", who: "viewer operator admin agent voter token"},
	{name: "DataService/ListJobs", who: "viewer operator admin agent voter token:own"},
	{name: "DataService/SendJob", who: "operator admin voter token:own", through: "worker.run"},
	{name: "DataService/ChangeJobs", who: "operator admin voter token:own"},
	{name: "DataService/ExportKeys", who: "admin voter"},
	{name: "DataService/CheckBuckets", who: "viewer operator admin voter token"},
	{name: "DataService/RestoreKeys", who: "admin voter"},
	{name: "DataService/OpenDatabases", who: "voter"},

	{name: "BlobService/ListBlobBuckets", who: "viewer operator admin agent voter token"},
	{name: "BlobService/ListBlobs", who: "operator admin agent:own voter token:own"},
	{name: "BlobService/HeadBlob", who: "operator admin agent:own voter token:own"},
	{name: "BlobService/OpenBlob", who: "operator admin agent:own voter token:own"},
	{name: "BlobService/PutBlob", who: "operator admin agent:own voter token:own"},
	{name: "BlobService/DeleteBlob", who: "operator admin agent:own voter token:own"},
	{name: "BlobService/PrepareBlobs", who: "voter"},

	{name: "BlobReplicaService/UseBlobNames", who: "voter"},
	{name: "BlobReplicaService/WriteBlobContent", who: "voter"},
	{name: "BlobReplicaService/ReadBlobContent", who: "voter"},
	{name: "BlobReplicaService/FetchBlobContents", who: "voter"},

	{name: "BackupService/StartBackup", who: "admin voter"},
	{name: "BackupService/GetBackupStatus", who: "viewer operator admin voter"},
	{name: "BackupService/FlushBackup", who: "admin voter"},
	{name: "BackupService/StopBackup", who: "admin voter"},
	{name: "BlobStorageService/MoveBlobs", who: "admin voter"},
	{name: "BlobStorageService/GetBlobStorage", who: "viewer operator admin voter"},

	{name: "IngressService/SetRoutes", who: "voter"},
	{name: "IngressService/CloseIngress", who: "voter"},

	{name: "CertificateService/SetCertificates", who: "voter"},
	{name: "CertificateService/RequestCertificate", who: "agent voter"},
	{name: "CertificateService/RetryCertificate", who: "operator admin voter"},

	{name: "OperatorService/ListRaft", who: "viewer operator admin agent voter"},
	{name: "OperatorService/RemoveVoter", who: "admin voter"},
	{name: "OperatorService/RemoveNode", who: "admin voter"},
	{name: "OperatorService/VerifyCopies", who: "admin voter"},
	{name: "OperatorService/ConfirmCopies", who: "voter"},
	{name: "OperatorService/FoundGroups", who: "voter"},
	{name: "OperatorService/HandOverGroup", who: "admin voter"},
	{name: "OperatorService/TransferLeadership", who: "admin voter"},
	{name: "OperatorService/SaveSnapshot", who: "admin voter"},
	{name: "OperatorService/ExportApps", who: "admin voter"},
	{name: "OperatorService/ExportModule", who: "admin voter"},
	{name: "OperatorService/TrackBootstrap", who: "admin voter"},
	{name: "OperatorService/RestoreSnapshot", who: "admin voter"},
	{name: "OperatorService/RecoverQuorum", who: "local"},
	{name: "OperatorService/ChangeLogLevel", who: "admin voter"},
	{name: "OperatorService/CollectDebug", who: "admin voter"},

	{name: "PreviewService/OpenPreview", who: "operator admin voter token:own"},
	{name: "PreviewService/RemovePreview", who: "operator admin voter token:own"},
	{name: "PreviewService/ListPreviews", who: "viewer operator admin voter token:own"},
	{name: "PreviewService/SetPreviewRules", who: "operator admin voter"},

	{name: "ProviderService/StartProvider", who: "admin voter"},
	{name: "ProviderService/StopProvider", who: "admin voter"},
	{name: "ProviderService/UpdateProvider", who: "admin voter"},
	{name: "ProviderService/ListProviders", who: "viewer operator admin agent voter token"},

	{name: "grpc.health.v1.Health/Check", who: "outsider viewer operator admin agent voter token"},
	{name: "grpc.health.v1.Health/Watch", who: "outsider viewer operator admin agent voter token"},
	{name: "grpc.health.v1.Health/List", who: "outsider viewer operator admin agent voter"},
	{name: "grpc.reflection.v1.ServerReflection/ServerReflectionInfo", who: "viewer operator admin voter"},
	{name: "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", who: "viewer operator admin voter"},
}

func TestEachDoorAdmitsOnlyItsCallers(t *testing.T) {
	t.Parallel()
	methods := allMethods()
	checkRows(t, methods)
	b := openBank(t)
	for _, d := range doors {
		if d.path == "" {
			b.tryMethod(d, methods[d.name])
			continue
		}
		for _, who := range []string{"client", "app", "agent", "voter"} {
			b.tryGuest(d, who)
		}
	}
	for _, i := range b.leader.PS("--name", "front.worker") {
		run(t, b.leader, "capability", "revoke", i.InstanceID, "http")
	}
	for _, d := range doors {
		if d.path != "" {
			b.tryGuest(d, "stranger")
		}
	}
	b.checkSecretURLs()
	b.checkProofs()
}
