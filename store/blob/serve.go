package blob

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ServePut serves a call of PutBlob whose first request was received.
func ServePut(to capability.Blobs, first *pb.PutBlobRequest, stream pb.BlobService_PutBlobServer) error {
	o := capability.PutOptions{
		ContentType: first.GetContentType(), Metadata: first.GetMetadata(), Size: first.SizeBytes,
		If: capability.BlobCondition{Match: first.GetIfMatch(), NoneMatch: first.GetIfNoneMatch()},
	}
	at := first.GetTarget()
	if at.GetReplicated() && first.GetModifiedAt() != nil {
		o.Modified = first.GetModifiedAt().AsTime()
	}
	body := &putBody{stream: stream, rest: first.GetData(), last: first.GetLast()}
	info, err := to.Put(stream.Context(), at.GetBucket(), at.GetKey(), body, o)
	if err != nil {
		return ToWire(err)
	}
	return stream.Send(&pb.PutBlobResponse{Blob: Describe(info)})
}

// putBody is the content in the requests of PutBlob. Its first read asks the client for them.
type putBody struct {
	stream      pb.BlobService_PutBlobServer
	receiver    Receiver
	rest        []byte
	asked, last bool
}

func (b *putBody) Read(p []byte) (int, error) {
	if !b.asked {
		b.asked = true
		if err := b.stream.Send(&pb.PutBlobResponse{}); err != nil {
			return 0, broken(err)
		}
	}
	for len(b.rest) == 0 && !b.last {
		req := &pb.PutBlobRequest{}
		data, err := b.receiver.Receive(b.stream, req)
		if err != nil {
			return 0, broken(err)
		}
		b.rest, b.last = data, req.GetLast()
	}
	n := copy(p, b.rest)
	if b.rest = b.rest[n:]; len(b.rest) == 0 && b.last {
		return n, io.EOF
	}
	return n, nil
}

func broken(err error) error {
	return capability.Errorf(capability.Interrupted, "the upload has ended before its last part: %s", err.Error())
}

// ServeOpen serves a call of OpenBlob whose first request was received.
func ServeOpen(from capability.Blobs, at *pb.BlobTarget, stream pb.BlobService_OpenBlobServer) error {
	b, err := from.Open(stream.Context(), at.GetBucket(), at.GetKey())
	if err != nil {
		return ToWire(err)
	}
	defer b.Close()
	buffer := GetBuffer()
	defer PutBuffer(buffer)
	for resp := (&pb.OpenBlobResponse{Blob: Describe(b.BlobInfo)}); ; {
		req, err := Exchange(stream, resp)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		length, err := PieceLength(b.Size, req.GetPiece())
		if err == nil {
			_, err = b.Seek(req.GetPiece()*PieceSize, io.SeekStart)
		}
		if err == nil {
			_, err = io.ReadFull(b, buffer[:length])
		}
		if err != nil {
			return ToWire(capability.FromError(err))
		}
		resp = &pb.OpenBlobResponse{Data: buffer[:length]}
	}
}
