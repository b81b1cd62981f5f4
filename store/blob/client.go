package blob

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Client uses the blobs of a provider through other nodes.
type Client struct {
	ProviderID string
	// Caller and Replicated are as in [pb.BlobTarget].
	Caller     *pb.CapabilityCaller
	Replicated bool
	// Nodes returns the nodes to ask, in order. If one doesn't answer, the next one is asked.
	Nodes func() []pb.BlobServiceClient
	// Timeout limits how long a node may take to begin with an answer.
	Timeout time.Duration
}

var _ capability.Blobs = (*Client)(nil)

func (c *Client) target(bucket, key string) *pb.BlobTarget {
	return &pb.BlobTarget{ProviderId: c.ProviderID, Bucket: bucket, Key: key, Caller: c.Caller, Replicated: c.Replicated}
}

// begin makes the first exchange of a call, with one node after the other until one answers. The
// caller must call end when it is done with the call.
func (c *Client) begin(ctx context.Context, ask func(context.Context, pb.BlobServiceClient) error) (end func(), _ error) {
	last := capability.Errorf(capability.Unavailable, "no reachable node runs provider %q", c.ProviderID)
	for _, node := range c.Nodes() {
		call, watch := stall.NewWatch(ctx, c.Timeout)
		err := watch.Wait(func() error { return ask(call, node) })
		if errors.Is(err, stall.Error{Patience: c.Timeout}) {
			err = rpc.Errorf(rpc.Timeout, "provider %q has not answered within %s", c.ProviderID, c.Timeout)
		}
		if err == nil {
			return watch.Cancel, nil
		}
		watch.Cancel()
		var answered bool
		if last, answered = FromWire(err); answered || ctx.Err() != nil {
			break
		}
	}
	return nil, failure(ctx, last)
}

// failure converts the error of a call, which may only have failed because ctx has ended.
func failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return capability.FromError(ctx.Err())
	}
	if e, ok := err.(*capability.Error); ok { //nolint:errorlint // it is converted already
		return e
	}
	e, _ := FromWire(err)
	return e
}

// ask makes a call with one response.
func (c *Client) ask(ctx context.Context, ask func(context.Context, pb.BlobServiceClient) error) error {
	end, err := c.begin(ctx, func(ctx context.Context, node pb.BlobServiceClient) error {
		return ask(stall.Hide(ctx), node) // other traffic is no reason to wait longer for a short answer
	})
	if err == nil {
		end()
	}
	return err
}

// Head implements [capability.Blobs].
func (c *Client) Head(ctx context.Context, bucket, key string) (info capability.BlobInfo, _ error) {
	err := c.ask(ctx, func(ctx context.Context, node pb.BlobServiceClient) error {
		resp, err := node.HeadBlob(ctx, &pb.HeadBlobRequest{Target: c.target(bucket, key)})
		info = InfoOf(resp.GetBlob())
		return err
	})
	return info, err
}

// List implements [capability.Blobs].
func (c *Client) List(ctx context.Context, bucket, prefix, after string, limit int) ([]capability.BlobInfo, bool, error) {
	var resp *pb.ListBlobsResponse
	err := c.ask(ctx, func(ctx context.Context, node pb.BlobServiceClient) (err error) {
		resp, err = node.ListBlobs(ctx, &pb.ListBlobsRequest{Target: c.target(bucket, prefix), After: after, Limit: uint32(limit)})
		return err
	})
	return InfosOf(resp.GetBlobs()), resp.GetMore(), err
}

// Delete implements [capability.Blobs].
func (c *Client) Delete(ctx context.Context, bucket, key, ifMatch string) (existed bool, _ error) {
	err := c.ask(ctx, func(ctx context.Context, node pb.BlobServiceClient) error {
		resp, err := node.DeleteBlob(ctx, &pb.DeleteBlobRequest{Target: c.target(bucket, key), IfMatch: ifMatch})
		existed = resp.GetExisted()
		return err
	})
	return existed, err
}

// Put implements [capability.Blobs]. It reads nothing before a node has accepted the call.
func (c *Client) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (none capability.BlobInfo, _ error) {
	first := &pb.PutBlobRequest{
		Target: c.target(bucket, key), ContentType: o.ContentType, Metadata: o.Metadata, SizeBytes: o.Size,
		IfMatch: o.If.Match, IfNoneMatch: o.If.NoneMatch,
	}
	if !o.Modified.IsZero() {
		first.ModifiedAt = timestamppb.New(o.Modified)
	}
	var stream pb.BlobService_PutBlobClient
	end, err := c.begin(ctx, func(ctx context.Context, node pb.BlobServiceClient) (err error) {
		if stream, err = node.PutBlob(ctx, Reusing); err == nil {
			_, err = Exchange(stream, first)
		}
		return err
	})
	if err != nil {
		return none, err
	}
	defer end()
	buffer := GetBuffer()
	defer PutBuffer(buffer)
	for req := (&pb.PutBlobRequest{}); !req.GetLast(); {
		if req.Data, req.Last, err = Fill(body, buffer[:]); err != nil {
			return none, capability.FromError(err)
		}
		if stream.Send(req) != nil {
			break // Recv returns why
		}
	}
	resp, err := stream.Recv()
	if err != nil {
		return none, failure(ctx, err)
	}
	return InfoOf(resp.GetBlob()), nil
}

// Exchange sends a request on a stream, and returns its response or why the stream has ended.
func Exchange[Req, Resp any](stream interface {
	Send(*Req) error
	Recv() (*Resp, error)
}, req *Req) (*Resp, error) {
	if err := stream.Send(req); err != nil && err != io.EOF { //nolint:errorlint // that of a stream is not wrapped
		return nil, err
	}
	return stream.Recv()
}

// Open implements [capability.Blobs]. If the node is lost, reading continues on another one, unless
// the blob was replaced meanwhile.
func (c *Client) Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error) {
	d := &download{ctx: ctx, client: c, target: c.target(bucket, key)}
	info, err := d.open()
	if err != nil {
		return nil, err
	}
	d.etag = info.ETag
	return &capability.OpenBlob{BlobInfo: info, ReadSeekCloser: NewReader(d, info.Size)}, nil
}

// download is a blob that a [Client] has opened.
type download struct {
	ctx    context.Context
	client *Client
	target *pb.BlobTarget
	etag   string
	stream *Pipeline // nil after an error
}

func (d *download) open() (capability.BlobInfo, error) {
	var (
		stream pb.BlobService_OpenBlobClient
		first  *pb.OpenBlobResponse
	)
	end, err := d.client.begin(d.ctx, func(ctx context.Context, node pb.BlobServiceClient) (err error) {
		if stream, err = node.OpenBlob(ctx); err == nil {
			first, err = Exchange(stream, &pb.OpenBlobRequest{Target: d.target})
		}
		return err
	})
	if err == nil {
		d.stream = &Pipeline{
			Size: first.GetBlob().GetSizeBytes(), Cancel: end,
			Ask:     func(n int64) error { return stream.Send(&pb.OpenBlobRequest{Piece: n}) },
			Receive: func() ([]byte, error) { resp, err := stream.Recv(); return resp.GetData(), err },
		}
	}
	return InfoOf(first.GetBlob()), err
}

// Piece implements [Source].
func (d *download) Piece(n int64) ([]byte, error) {
	if d.stream != nil {
		data, err := d.stream.Piece(n)
		if err == nil {
			return data, nil
		}
		_ = d.Close() // never fails
		if _, answered := FromWire(err); answered {
			return nil, failure(d.ctx, err)
		}
	}
	now, err := d.open()
	if Is(err, capability.NotFound) || err == nil && now.ETag != d.etag {
		err = capability.Errorf(capability.Unavailable, "blob %q was replaced or deleted while its download was interrupted",
			d.target.GetKey())
	}
	var data []byte
	if err == nil {
		data, err = d.stream.Piece(n)
	}
	if err != nil {
		_ = d.Close() // never fails
		return nil, failure(d.ctx, err)
	}
	return data, nil
}

// Close implements [Source].
func (d *download) Close() error {
	if d.stream != nil {
		d.stream.Cancel()
		d.stream = nil
	}
	return nil
}
