package rpc

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// callers lists who may call each method. A new one needs a line here. Voters can call nearly
// everything, because they have the cluster's secrets. So can whoever uses the socket of a voter.
var callers = map[string]string{
	"AccessService/AdmitNode":    "outsider viewer operator admin agent voter",
	"AccessService/GetTrust":     "agent voter",
	"AccessService/GetAuthority": "viewer operator admin voter",
	"AccessService/GetJoinToken": "admin voter",
	"AccessService/RevokeNode":   "admin voter",
	"AccessService/CreateToken":  "admin voter",
	"AccessService/ListTokens":   "admin voter",
	"AccessService/RevokeToken":  "admin voter",

	"ControlPlaneService/StartInstance":    "operator admin voter",
	"ControlPlaneService/StopInstance":     "operator admin voter",
	"ControlPlaneService/UpdateInstances":  "operator admin voter",
	"ControlPlaneService/AssignCapability": "operator admin voter",
	"ControlPlaneService/RevokeCapability": "operator admin voter",
	"ControlPlaneService/QueryInstance":    "viewer operator admin agent voter",
	"ControlPlaneService/ListInstances":    "viewer operator admin agent voter",
	"ControlPlaneService/WatchEvents":      "viewer operator admin agent voter",
	"ControlPlaneService/GetClusterStatus": "viewer operator admin agent voter",
	"ControlPlaneService/ListMembers":      "viewer operator admin agent voter",
	"ControlPlaneService/GetHistory":       "viewer operator admin agent voter",
	"ControlPlaneService/ListRoutes":       "viewer operator admin agent voter",
	"ControlPlaneService/FollowLogs":       "viewer operator admin agent voter",
	"ControlPlaneService/DrainNode":        "admin agent voter", // an agent only itself
	"ControlPlaneService/RegisterNode":     "agent voter",
	"ControlPlaneService/RenewContact":     "agent voter",
	"ControlPlaneService/ReportStatus":     "agent voter",
	"ControlPlaneService/CheckTerm":        "agent voter",
	"ControlPlaneService/CheckNode":        "voter",
	"ControlPlaneService/ListCopies":       "voter",

	"LogService/SearchLogs":  "viewer operator admin agent voter",
	"LogService/ReadLogbook": "agent voter",

	"AlertService/AddAlert":     "admin voter",
	"AlertService/RemoveAlert":  "admin voter",
	"AlertService/TestAlerts":   "admin voter",
	"AlertService/ListAlerts":   "viewer operator admin voter",
	"AlertService/ShareNotices": "voter",

	"KeyService/ListKeys":        "operator admin voter",
	"KeyService/GetKey":          "operator admin voter",
	"KeyService/PutKey":          "operator admin voter",
	"KeyService/DeleteKey":       "operator admin voter",
	"DataService/ListKeyBuckets": "operator admin voter",

	"AppService/PlanRelease":    "viewer operator admin voter",
	"AppService/StartRelease":   "operator admin voter",
	"AppService/RestoreApp":     "admin voter",
	"AppService/WaitRelease":    "viewer operator admin voter",
	"AppService/ListApps":       "viewer operator admin agent voter",
	"AppService/CancelRelease":  "operator admin voter",
	"AppService/SetMaintenance": "operator admin voter",

	"ModuleService/StatModule":    "operator admin agent voter",
	"ModuleService/PushModule":    "operator admin agent voter",
	"ModuleService/FetchModule":   "agent voter",
	"ModuleService/ListModules":   "viewer operator admin agent voter",
	"ModuleService/KeepModules":   "voter",
	"ModuleService/EnsureModule":  "voter",
	"ModuleService/DropModule":    "voter",
	"CatalogService/ListCatalog":  "viewer operator admin agent voter",
	"CatalogService/RemoveModule": "operator admin voter",

	"ScheduleService/TriggerRun": "operator admin voter",
	"ScheduleService/ClaimRun":   "agent voter",
	"ScheduleService/KeepClaim":  "voter",

	"NodeAgentService/StartInstance":       "voter",
	"NodeAgentService/StopInstance":        "voter",
	"NodeAgentService/QueryInstance":       "voter",
	"NodeAgentService/TryInstance":         "voter",
	"NodeAgentService/StartRun":            "voter",
	"NodeAgentService/RenewSecrets":        "voter",
	"NodeAgentService/ListInstances":       "voter",
	"NodeAgentService/StreamLogs":          "voter",
	"NodeAgentService/ChangeGrants":        "voter",
	"NodeAgentService/SetProviders":        "voter",
	"NodeAgentService/InvokeCapability":    "agent voter",
	"NodeAgentService/SubscribeCapability": "agent voter",
	"NodeAgentService/ExchangeHTTP":        "agent voter",
	"NodeAgentService/RunSQL":              "agent voter",

	"SecretService/SetSecret":    "operator admin voter",
	"SecretService/RemoveSecret": "operator admin voter",
	"SecretService/ListSecrets":  "viewer operator admin voter",
	"SecretService/FetchSecrets": "agent voter", // an agent only those of its instances
	"SecretService/FetchURLKey":  "agent voter", // likewise

	"DataService/ListDatabases":           "viewer operator admin agent voter",
	"DataService/PlanMigrations":          "viewer operator admin voter",
	"DataService/SettleMigrations":        "operator admin voter",
	"DataService/ApplyMigration":          "operator admin voter",
	"DataService/UseDatabase":             "operator admin voter",
	"DataService/DumpDatabase":            "operator admin voter",
	"DataService/LoadDatabase":            "operator admin voter",
	"DataService/CompareDatabases":        "operator admin voter",
	"DataService/RestoreBuckets":          "operator admin voter",
	"AppService/EraseHistory":             "admin voter",
	"BlobReplicaService/KeepBlobContents": "voter",
	"DataService/DumpBlob":                "admin voter",
	"DataService/RestoreDatabase":         "operator admin voter",
	"DataService/DeleteDatabase":          "operator admin voter",
	"DataService/ListQueues":              "viewer operator admin agent voter",
	"DataService/ListJobs":                "viewer operator admin agent voter",
	"DataService/SendJob":                 "operator admin voter",
	"DataService/ChangeJobs":              "operator admin voter",
	"DataService/ExportKeys":              "admin voter",
	"DataService/CheckBuckets":            "viewer operator admin voter",
	"DataService/RestoreKeys":             "admin voter",
	"DataService/OpenDatabases":           "voter",

	"BlobService/ListBlobBuckets": "viewer operator admin agent voter",
	"BlobService/ListBlobs":       "operator admin agent voter", // an agent only for its guests, also below
	"BlobService/HeadBlob":        "operator admin agent voter",
	"BlobService/OpenBlob":        "operator admin agent voter",
	"BlobService/PutBlob":         "operator admin agent voter",
	"BlobService/DeleteBlob":      "operator admin agent voter",
	"BlobService/PrepareBlobs":    "voter",

	"BlobReplicaService/UseBlobNames":      "voter",
	"BlobReplicaService/WriteBlobContent":  "voter",
	"BlobReplicaService/ReadBlobContent":   "voter",
	"BlobReplicaService/FetchBlobContents": "voter",

	"BackupService/StartBackup":     "admin voter",
	"BackupService/GetBackupStatus": "viewer operator admin voter",
	"BackupService/FlushBackup":     "admin voter",
	"BackupService/StopBackup":      "admin voter",

	"IngressService/SetRoutes": "voter",

	"CertificateService/SetCertificates":    "voter",
	"CertificateService/RequestCertificate": "agent voter",
	"CertificateService/RetryCertificate":   "operator admin voter",

	"OperatorService/ListRaft":           "viewer operator admin agent voter",
	"OperatorService/RemoveVoter":        "admin voter",
	"OperatorService/RemoveNode":         "admin voter",
	"OperatorService/VerifyCopies":       "admin voter",
	"OperatorService/FoundGroups":        "voter",
	"OperatorService/TransferLeadership": "admin voter",
	"OperatorService/SaveSnapshot":       "admin voter",
	"OperatorService/ExportApps":         "admin voter",
	"OperatorService/ExportModule":       "admin voter",
	"OperatorService/TrackBootstrap":     "admin voter",
	"OperatorService/RestoreSnapshot":    "admin voter",
	"OperatorService/RecoverQuorum":      "local",
	"OperatorService/ChangeLogLevel":     "admin voter",
	"OperatorService/CollectDebug":       "admin voter",

	"ProviderService/StartProvider":  "admin voter",
	"ProviderService/StopProvider":   "admin voter",
	"ProviderService/UpdateProvider": "admin voter",
	"ProviderService/ListProviders":  "viewer operator admin agent voter",

	"/grpc.health.v1.Health/Check":                                   "outsider viewer operator admin agent voter",
	"/grpc.health.v1.Health/Watch":                                   "outsider viewer operator admin agent voter",
	"/grpc.health.v1.Health/List":                                    "outsider viewer operator admin agent voter",
	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      "viewer operator admin voter",
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": "viewer operator admin voter",
}

// The test server implements only health checks and reflection, so that no call has an effect.
// Callers are checked before that is noticed.
func TestEveryMethodHasItsCallers(t *testing.T) {
	users := map[string]*pb.User{}
	voter, agent := startMembers(t, users)
	connections := map[string]grpc.ClientConnInterface{}
	for _, role := range []string{"viewer", "operator", "admin"} {
		token := identity.NewUserToken(voter.Current().Fingerprint())
		users[token.Reveal()] = &pb.User{Name: role, Role: role}
		conn, err := Dial(voter.addr, &token)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		connections[role] = conn
	}
	outsider, err := dialAs(userAgent, voter.addr, credentials.NewTLS(identity.ToCluster(voter.Current().Fingerprint(), http2)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = outsider.Close() })
	connections["outsider"] = outsider
	for name, from := range map[string]member{"agent": agent, "voter": voter} {
		peers := NewPeers(from.Keeper)
		t.Cleanup(func() { _ = peers.Close() })
		connections[name] = peers.Conn("v", voter.addr)
	}

	socket := filepath.Join(t.TempDir(), "node.sock")
	ln, err := ListenSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = voter.server.Serve(ln) }() // ends with the server
	local, err := Dial(SocketScheme+socket, nil)
	if err != nil {
		t.Fatal(err)
	}
	// Left open, it would start goroutines when it becomes idle, and a later test would be blamed.
	t.Cleanup(func() { _ = local.Close() })
	connections["local"] = local

	want := map[string]string{}
	for method, who := range callers {
		if !strings.HasPrefix(method, "/") {
			method = "/wasmatrix.v1." + method
		}
		want[method] = who
	}
	if exist := allowedCallers(); !maps.EqualFunc(exist, want, func([]pb.Caller, string) bool { return true }) {
		t.Errorf("the table has %v\nthe methods are %v", slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(exist)))
	}
	for method, who := range want {
		for name, conn := range connections {
			allowed := slices.Contains(strings.Fields(who), name) || name == "local" && strings.Contains(who, "voter")
			if may := mayCall(t, conn, method); may != allowed {
				t.Errorf("%s may call %s: %t", name, method, may)
			}
		}
	}
}

// mayCall reports whether a server accepts the caller of a method.
func mayCall(t *testing.T, conn grpc.ClientConnInterface, method string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err == nil {
		_ = stream.SendMsg(&emptypb.Empty{}) // RecvMsg returns the status
		_ = stream.CloseSend()
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	switch status.Code(err) {
	case codes.Unauthenticated, codes.PermissionDenied:
		return false
	case codes.Unavailable, codes.DeadlineExceeded:
		t.Fatalf("%s: %v", method, err)
	}
	return true
}
