package scope

import (
	"cmp"
	"slices"
	"strings"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Calls implements [rpc.Scope].
type Calls struct {
	// Metadata holds the records of previews. If it is nil, no app counts as a preview.
	Metadata *raftfsm.FSM
}

// Request returns an error unless a user with apps may send a message.
func (c Calls) Request(user *pb.User, message any) error {
	apps := c.appsFor(user, message)
	switch req := message.(type) {
	case *pb.OpenPreviewRequest, *pb.RemovePreviewRequest:
		return apps.checkPreviewsOf(req.(interface{ GetApp() string }).GetApp())
	case *pb.ListPreviewsRequest:
		if req.GetApp() == "" { // see Response
			return nil
		}
		return apps.checkPreviewsOf(req.GetApp())
	case *pb.ListAppsRequest, *pb.ListSecretsRequest, *pb.ListDatabasesRequest, *pb.ListQueuesRequest, *pb.ListInstancesRequest,
		*pb.QueryInstanceRequest, *pb.ListMembersRequest, *pb.GetClusterStatusRequest, *pb.ListProvidersRequest,
		*pb.ListBlobBucketsRequest, *pb.CheckBucketsRequest, *pb.ListKeyBucketsRequest: // see Response
		return nil
	case *pb.FollowLogsRequest: // its handler finds the instance, and checks that
		return nil
	case *pb.StatModuleRequest, *pb.PushModuleRequest, *pb.DescribeFilesRequest, *healthpb.HealthCheckRequest:
		return nil
	case *pb.PlanReleaseRequest, *pb.WaitReleaseRequest, *pb.CancelReleaseRequest, *pb.SetMaintenanceRequest,
		*pb.ReleaseSchedulesRequest, *pb.CancelTrialsRequest,
		*pb.SearchLogsRequest, *pb.StartExecRequest, *pb.ContinueExecRequest, *pb.WaitRestoreRequest, *pb.CancelRestoreRequest:
		return apps.Check("the app", req.(interface{ GetApp() string }).GetApp())
	case *pb.StartRestoreRequest:
		return cmp.Or(apps.Check("the app", req.GetApp()), apps.Check("the app", cmp.Or(req.GetSource(), req.GetApp())))
	case *pb.StartReleaseRequest:
		err := apps.Check("the app", req.GetApp())
		for _, s := range req.GetSecrets() {
			err = cmp.Or(err, apps.Check("the secret", s.GetName()))
		}
		return err
	case *pb.TryReleaseRequest:
		return c.checkTrial(user, req)
	case *pb.SetSecretRequest, *pb.CompareSecretRequest, *pb.RemoveSecretRequest:
		return apps.Check("the secret", req.(interface{ GetName() string }).GetName())
	case *pb.PlanMigrationsRequest, *pb.ApplyMigrationRequest, *pb.SettleMigrationsRequest, *pb.DumpDatabaseRequest,
		*pb.DeleteDatabaseRequest:
		return apps.checkDatabase(req.(database))
	case *pb.RestoreDatabaseRequest:
		return cmp.Or(apps.checkDatabase(req), apps.Check("the database", cmp.Or(req.GetTarget(), req.GetDatabase())),
			apps.Check("the app", cmp.Or(req.GetOwner(), req.GetDatabase())),
			apps.Check("the app", cmp.Or(req.GetApp(), req.GetDatabase())))
	case *pb.CompareDatabasesRequest:
		if req.GetApp() == "" {
			return apps.checkDatabase(req)
		}
		return apps.Check("the app", req.GetApp())
	case *pb.SetStoreNamesRequest, *pb.GetStoreNamesRequest:
		return apps.Check("the app", req.(interface{ GetApp() string }).GetApp())
	case *pb.RestoreBucketsRequest:
		return cmp.Or(apps.Check("the app", req.GetApp()), apps.Check("the app", req.GetTarget()))
	case *pb.UseDatabaseRequest, *pb.LoadDatabaseRequest:
		named := req.(database)
		if named.GetProviderId()+named.GetDatabase() == "" { // only the first message names the database, and must do so
			return nil
		}
		return apps.checkDatabase(named)
	}
	return apps.checkData(message)
}

// checkTrial allows what the user could also do for real. The output and the errors of a trial may
// quote data.
func (c Calls) checkTrial(user *pb.User, req *pb.TryReleaseRequest) error {
	if req.GetRelease() != nil {
		if err := c.Request(user, req.GetRelease()); err != nil {
			return err
		}
	}
	if req.GetMigration() != nil {
		return c.Request(user, req.GetMigration())
	}
	return nil
}

// checkData is the part of Request that is about keys, blobs and jobs.
func (apps Apps) checkData(message any) error {
	switch req := message.(type) {
	case *pb.ListKeysRequest, *pb.GetKeyRequest, *pb.PutKeyRequest, *pb.DeleteKeyRequest:
		at := req.(interface{ GetTarget() *pb.KeyTarget }).GetTarget()
		return apps.checkBucket(capability.TypeKV, at.GetProviderId(), at.GetBucket())
	case *pb.ListBlobsRequest, *pb.HeadBlobRequest, *pb.OpenBlobRequest, *pb.PutBlobRequest, *pb.DeleteBlobRequest:
		at := req.(interface{ GetTarget() *pb.BlobTarget }).GetTarget()
		if at == nil { // only the first message of a stream has one, and must have it
			return nil
		} else if at.GetCaller() != nil {
			return apps.refusal("can't call for a guest")
		}
		return apps.checkBucket(capability.TypeBlob, at.GetProviderId(), at.GetBucket())
	case *blob.Receiver: // the content of an upload, after the message with its target
		return nil
	case *pb.ListJobsRequest, *pb.ChangeJobsRequest, *pb.SendJobRequest:
		name := req.(interface{ GetName() string }).GetName()
		if !strings.Contains(name, "/") {
			return apps.refusal("can't use the queue %.80q, but only those named APP/NAME", name)
		}
		return apps.Check("the queue", name)
	case *pb.TriggerRunRequest:
		if !strings.Contains(req.GetRef(), ".") { // it could be the beginning of any id
			return apps.refusal("can only trigger what is named APP.COMPONENT")
		}
		return apps.Check("the schedule", req.GetRef())
	}
	return apps.refusal("can only deploy, and use the secrets, data and logs")
}

func (apps Apps) checkBucket(defaultProvider, provider, name string) error {
	if provider != defaultProvider {
		return apps.refusal("can't use the provider %.80q", provider)
	}
	return apps.Check("the bucket", name)
}

type database interface {
	GetProviderId() string
	GetDatabase() string
}

// checkDatabase allows only the default provider: on a server, one database may lead to others.
func (apps Apps) checkDatabase(req database) error {
	if req.GetProviderId() != capability.TypeSQL {
		return apps.refusal("can't use the provider %.80q", req.GetProviderId())
	}
	return apps.Check("the database", req.GetDatabase())
}

// Response removes from a response what a user with apps may not see, or returns an error.
func (c Calls) Response(user *pb.User, message any) error {
	apps, given := c.appsFor(user, message), Apps(user.GetApps())
	switch resp := message.(type) {
	case *pb.ListPreviewsResponse:
		resp.Previews = owned(apps, resp.GetPreviews(), (*pb.Preview).GetApp)
	case *pb.ListAppsResponse:
		resp.Apps = owned(apps, resp.GetApps(), (*pb.App).GetName)
	case *pb.ListSecretsResponse:
		resp.Secrets = owned(apps, resp.GetSecrets(), (*pb.SecretStatus).GetName)
	case *pb.ListQueuesResponse:
		resp.Queues = owned(apps, resp.GetQueues(), (*pb.Queue).GetName)
	case *pb.CheckBucketsResponse:
		resp.InUse = owned(apps, resp.GetInUse(), (*pb.Bucket).GetName)
	case *pb.ListBlobBucketsResponse:
		resp.Buckets = owned(apps, resp.GetBuckets(), (*pb.BlobBucket).GetName)
	case *pb.ListKeyBucketsResponse:
		resp.Buckets = owned(apps, resp.GetBuckets(), (*pb.KeyBucket).GetName)
	case *pb.ListDatabasesResponse:
		resp.Databases = owned(apps, resp.GetDatabases(), (*pb.Database).GetName)
		resp.Total = uint32(len(resp.GetDatabases()))
	case *pb.ListInstancesResponse:
		foreign := func(i *pb.Instance) bool { return !given.ownInstance(i) }
		resp.Instances = slices.DeleteFunc(slices.Clone(resp.GetInstances()), foreign)
		resp.Total = uint32(len(resp.GetInstances()))
	case *pb.ListProvidersResponse: // `sql` asks for its provider
		resp.Providers = slices.DeleteFunc(resp.GetProviders(), func(p *pb.ProviderStatus) bool {
			return p.GetProvider().GetProviderId() != capability.TypeSQL
		})
	case *pb.CompareDatabasesResponse: // a restore must fail before it stops the app
		for _, d := range resp.GetDatabases() {
			if err := apps.checkDatabase(&pb.DumpDatabaseRequest{ProviderId: d.GetProviderId(), Database: d.GetName()}); err != nil {
				return err
			}
		}
	case *pb.QueryInstanceResponse:
		return given.CheckInstance(resp.GetInstance())
	case *pb.ListMembersResponse:
		resp.Warnings = nil // they may be about any app
		for _, m := range resp.GetMembers() {
			if v := m.GetVitals(); v != nil {
				v.MemoryBudget = nil // it names other apps
			}
		}
	case *pb.GetClusterStatusResponse:
		resp.Warnings, resp.Backup, resp.Disks, resp.MemoryBudgets, resp.BlobStorage = nil, nil, nil, nil, nil
		resp.Problems = &pb.Problems{All: owned(apps, resp.GetProblems().GetAll(), (*pb.Problem).GetApp)}
	}
	return nil
}

func owned[T any](apps Apps, all []T, name func(T) string) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !apps.Own(name(one)) })
}
