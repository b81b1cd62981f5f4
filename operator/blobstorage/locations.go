package blobstorage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/s3client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/blob/replica"
)

// Locations holds a client for each location in the setting.
type Locations struct {
	metadata *raftfsm.FSM

	mu   sync.Mutex // guards open
	open map[string]connection
}

type connection struct {
	replica.S3

	to *pb.BackupStorage
}

// NewLocations returns the locations in a node's copy of the metadata.
func NewLocations(metadata *raftfsm.FSM) *Locations {
	return &Locations{metadata: metadata, open: map[string]connection{}}
}

// Connect returns a location's bucket, with the current credentials.
func (l *Locations) Connect(_ context.Context, location string) (replica.S3, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, known := l.metadata.BlobStorage().GetLocations()[location], l.open[location]
	switch {
	case at == nil:
		return replica.S3{}, fmt.Errorf("this node has no credentials for %s; if that lasts, run `wasmatrix blob move '%[1]s'`",
			location)
	case proto.Equal(at, known.to):
		return known.S3, nil
	case known.to != nil:
		known.Client.Close()
	}
	bucket, err := open(at)
	if err == nil {
		l.open[location] = connection{bucket, at}
	}
	return bucket, err
}

// open returns the bucket at a normalized address. It doesn't contact it.
func open(at *pb.BackupStorage) (s replica.S3, err error) {
	if at.GetAccessKeyId() == "" || at.GetSecretAccessKey() == "" {
		return s, fmt.Errorf("%s needs an access key and its secret: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", at.GetUrl())
	}
	u, err := url.Parse(at.GetUrl())
	if err != nil {
		return s, err
	}
	s.Bucket, s.Prefix = u.Host, strings.TrimPrefix(u.Path, "/")
	s.Client, err = s3client.New(s3client.Config{
		Endpoint: at.GetEndpoint(), Region: at.GetRegion(),
		AccessKey: at.GetAccessKeyId(), Secret: at.GetSecretAccessKey(), SessionToken: at.GetSessionToken(),
	})
	return s, err
}

// nameOf returns the name for a new location. It is a URL without secrets.
func nameOf(at *pb.BackupStorage) string {
	return strings.TrimSuffix(at.GetUrl()+"?endpoint="+at.GetEndpoint(), "?endpoint=")
}

// Normalize returns an address whose URL is s3://BUCKET[/PREFIX]. It also takes the URLs of the
// backend s3://, whose credentials, endpoint and region then replace those in the other fields. Its
// errors quote nothing, because a mistyped URL may have a secret anywhere.
func Normalize(given *pb.BackupStorage) (*pb.BackupStorage, error) {
	scheme, rest, _ := strings.Cut(strings.Trim(given.GetUrl(), " \t\r\n\"'\uFEFF"), "://")
	if !strings.EqualFold(scheme, "s3") {
		return nil, errors.New("the URL doesn't begin with s3://")
	}
	at := proto.CloneOf(given)
	if n := strings.LastIndex(rest, "@"); n >= 0 { // secrets often have slashes
		user, err := url.PathUnescape(rest[:n])
		key, secret, _ := strings.Cut(user, ":")
		if err != nil || key == "" || secret == "" {
			return nil, errors.New("the URL has an @ without a valid KEY:SECRET before it")
		}
		at.AccessKeyId, at.SecretAccessKey, at.SessionToken, rest = key, secret, "", rest[n+1:]
	}
	u, err := url.Parse("s3://" + rest)
	if err != nil || u.Port() != "" || u.Fragment != "" || s3utils.CheckValidBucketName(u.Host) != nil {
		return nil, errors.New("the URL has no valid bucket and prefix")
	}
	options, err := url.ParseQuery(u.RawQuery)
	at.Endpoint, at.Region = cmp.Or(options.Get("endpoint"), at.GetEndpoint()), cmp.Or(options.Get("region"), at.GetRegion())
	options.Del("endpoint")
	if options.Del("region"); err != nil || len(options) > 0 {
		return nil, errors.New("the URL has other options than endpoint and region")
	}
	at.Endpoint = strings.TrimPrefix(strings.ToLower(strings.TrimRight(at.GetEndpoint(), "/")), "https://")
	prefix := strings.ReplaceAll((&url.URL{Path: path.Clean("/" + u.Path)}).EscapedPath(), "@", "%40")
	at.Url = "s3://" + u.Host + strings.TrimSuffix(prefix, "/")
	return at, nil
}
