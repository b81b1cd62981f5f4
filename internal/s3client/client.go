package s3client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Attempts is how often a request is sent if the server doesn't answer or is busy.
const Attempts = 3

// Config says where a service is, and who calls it.
type Config struct {
	Endpoint          string // a host or a URL; default: that of AWS
	Region            string // default: the service is asked
	AccessKey, Secret string
	SessionToken      string // for temporary credentials
}

// Client is a client of one service. The bytes of a request count as progress for package stall.
type Client struct {
	minio.Core

	transport *transport
}

// New returns a client. It doesn't contact the service.
func New(cfg Config) (*Client, error) {
	endpoint := cmp.Or(cfg.Endpoint, "s3.amazonaws.com")
	if !strings.Contains(endpoint, "://") {
		endpoint = "https://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" ||
		u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("the endpoint is invalid: want a host without a bucket, such as https://fsn1.your-objectstorage.com")
	}
	connections, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	dial := connections.DialContext
	connections.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &stall.Conn{Conn: conn}, nil
	}
	transport := &transport{Transport: connections, pauses: map[string]pause{}}
	client, err := minio.New(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(cfg.AccessKey, cfg.Secret, cfg.SessionToken),
		Secure: u.Scheme == "https", Region: cfg.Region, MaxRetries: Attempts, Transport: transport,
	})
	if err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", u.Host, err)
	}
	return &Client{minio.Core{Client: client}, transport}, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Patiently repeats a call that has failed while the service asked to slow down, for up to ten
// minutes. The call should have a time limit of its own.
func (c *Client) Patiently(ctx context.Context, call func() error) error {
	for deadline := time.Now().Add(patience); ; {
		began := time.Now()
		err, until := call(), c.transport.pausedUntil(share.AppIn(ctx))
		if err == nil || refused(minio.ToErrorResponse(err).StatusCode) || until.Before(began) || until.After(deadline) ||
			!retry.Pause(ctx, time.Until(until)) {
			return err
		}
	}
}

// Explain adds to the error of a request for a bucket what usually causes it.
func (c *Client) Explain(bucket string, err error) error {
	host := c.EndpointURL().Host
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchBucket:
		return fmt.Errorf("%s has no bucket %q; create it, or check the endpoint", host, bucket)
	case minio.AccessDenied, minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken":
		return fmt.Errorf("%s answers %s; check the credentials, and that they may list, read, write and delete objects", host, code)
	case "":
		if cause, ok := errors.AsType[*url.Error](err); ok {
			err = cause.Err
		}
		return fmt.Errorf("no answer from %s: %w", host, err)
	default:
		return fmt.Errorf("%s answers %s: %w", host, code, err)
	}
}

// StoreTime returns how much longer than usual a service may be silent after it has got an object
// or a part: a second for each 64 KiB, and at most a minute.
func StoreTime(size int) time.Duration { return min(time.Duration(size>>16)*time.Second, time.Minute) }
