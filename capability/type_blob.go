package capability

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strings"
)

// TypeBlob is the type of the providers that implement [Blobs].
const TypeBlob = "blob"

// The permissions of the type blob. Those that end in a colon are followed by a name.
const (
	BlobRead   = "blob:read"
	BlobWrite  = "blob:write"
	BlobDelete = "blob:delete"
	blobBucket = "blob:bucket:" // a bucket other than the instance's own; it may end with *
)

// BlobNames goes before the id of a provider of blobs. The replicated keys have the names of its
// blobs under the result. No grant can reach them as keys, because that is not a valid id.
const BlobNames = "blob:"

// BlobCatalog is the provider under which the replicated keys record which contents are in S3.
// These keys are valid only in the cluster that wrote them, so nothing may restore them.
const BlobCatalog = "wasmatrix:contents"

// DefaultBlobQuota applies to a provider of blobs whose configuration sets none.
var DefaultBlobQuota = Quota{Provider: 64 << 30, Bucket: 16 << 30}

var _ = register(providerType{
	name: TypeBlob,
	help: Help{
		Provides:    "stores of files",
		Permissions: "blob:read, blob:write, blob:delete for the app's or instance's bucket; blob:bucket:NAME or PREFIX* for others",
		Backends:    "raft: (default, replicated across the voters),\ns3://KEY:SECRET@BUCKET/PREFIX?endpoint=URL&region=REGION",
		Settings:    "quota (in total, such as 100GiB), bucket_quota (per bucket) and volume_folders (set only by a restore)",
	},
	permissions: []permission{
		{name: BlobRead},
		{name: BlobWrite},
		{name: BlobDelete},
		{name: blobBucket, argument: "NAME", parse: parseName},
	},
	backends: []backend{
		{name: BackendRaft, placement: OnVoters},
		{name: "s3://", port: "443", parse: (*Backend).parseS3},
	},
	group:          KeysGroup,
	defaults:       Settings{Timeout: DefaultTimeout, Quota: DefaultBlobQuota},
	longestTimeout: maxTimeout,
	quotas: []quota{
		{ConfigQuota, func(s *Settings) *int64 { return &s.Quota.Provider }},
		{ConfigBucketQuota, func(s *Settings) *int64 { return &s.Quota.Bucket }},
	},
	settings:   []setting{{key: ConfigVolumeFolders, read: (*Settings).readVolumeFolders}},
	operations: []string{"put", "get", "head", "list", "delete"},
})

// ConfigVolumeFolders is the key of [Settings.VolumeFolders]. A restore sets it.
const ConfigVolumeFolders = "volume_folders"

func (s *Settings) readVolumeFolders(key, value string) error {
	if s.VolumeFolders = strings.Fields(value); strings.ContainsAny(value, `/\`) {
		return errors.New("invalid " + key + "; want ids of clusters, separated by spaces")
	}
	return nil
}

// BlobBucket returns the name of the caller's own bucket of blobs.
func (c *Caller) BlobBucket() string { return cmp.Or(c.App, c.Name) }

// BlobBucket returns an error unless the operations are allowed in a bucket of blobs. own is the
// instance's own bucket.
func (r *Right) BlobBucket(does Key, own, bucket string) error {
	for _, need := range [...]struct {
		key  Key
		name string
	}{{ReadKey, BlobRead}, {WriteKey, BlobWrite}, {DeleteKey, BlobDelete}} {
		if does&need.key != 0 && !r.has(need.name) {
			return r.lacks(need.name)
		}
	}
	return r.named(blobBucket, own, bucket)
}

// AllBlobs returns a grant that allows everything in all buckets of a provider.
func AllBlobs(providerID string) *Grant {
	return &Grant{
		CapabilityId: providerID, ProviderType: TypeBlob, Permissions: []string{BlobRead, BlobWrite, BlobDelete, blobBucket + "*"},
	}
}

// S3Bucket is a place in S3.
type S3Bucket struct {
	Name     string
	Prefix   string // without slashes at its ends; empty for none
	Endpoint string // SCHEME://HOST[:PORT]; empty for that of AWS
	Region   string // empty if the server is asked
}

const s3Form = "want s3://KEY:SECRET@BUCKET[/PREFIX][?endpoint=URL&region=REGION]"

// parseS3 parses a URL that has a bucket in the place of the host, like that of a backup.
func (b *Backend) parseS3(path, query string) error {
	options, err := parseQuery(query)
	if err != nil {
		return err
	}
	name, port, _ := net.SplitHostPort(b.Hosts[0]) // it was joined
	switch {
	case len(b.Hosts) > 1 || port != "443":
		return errors.New("the server belongs after endpoint=; " + s3Form)
	case b.User == "" || b.Password == "":
		return errors.New("the access key or its secret is missing; " + s3Form)
	}
	b.S3 = &S3Bucket{Name: name, Endpoint: strings.TrimSuffix(options.Get("endpoint"), "/"), Region: options.Get("region")}
	if b.S3.Prefix, err = url.PathUnescape(path); err != nil {
		return errors.New("the prefix has a % that begins no escape sequence; write it as %25")
	}
	if b.S3.Endpoint != "" {
		if !strings.Contains(b.S3.Endpoint, "://") {
			b.S3.Endpoint = "https://" + b.S3.Endpoint
		}
		u, err := url.Parse(b.S3.Endpoint)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || b.S3.Endpoint != u.Scheme+"://"+u.Host {
			return errors.New("endpoint: want a server without a bucket, such as https://fsn1.your-objectstorage.com")
		}
	}
	options.Del("endpoint")
	options.Del("region")
	return rejectRest("", options)
}

// String returns what follows the credentials in the URL.
func (s *S3Bucket) String() string {
	var options []string
	if s.Endpoint != "" {
		options = append(options, "endpoint="+strings.NewReplacer("%3A", ":", "%2F", "/").Replace(url.QueryEscape(s.Endpoint)))
	}
	if s.Region != "" {
		options = append(options, "region="+url.QueryEscape(s.Region))
	}
	place := s.Name + strings.TrimSuffix((&url.URL{Path: "/" + s.Prefix}).EscapedPath(), "/")
	return strings.TrimSuffix(place+"?"+strings.Join(options, "&"), "?")
}
