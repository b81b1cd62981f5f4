package chaos

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

const blobBucket = "storm"

// blobShelf is the shelf of blobs. An item's value is in the metadata, and determines the content.
type blobShelf struct{ field *field }

// blobContent returns up to three pieces. Half of all values share eight contents, so that uploads
// meet the deletion of the same content.
func blobContent(value string) []byte {
	if value < "8" {
		value = value[:1]
	}
	source := rand.NewChaCha8(sha256.Sum256([]byte(value)))
	content := make([]byte, source.Uint64()%(3*blob.PieceSize))
	_, _ = source.Read(content) // never fails
	return content
}

func (b blobShelf) client(via int) *blob.Client {
	node := pb.NewBlobServiceClient(b.field.links[b.field.nodes[via]].conn)
	return &blob.Client{
		ProviderID: capability.TypeBlob, Timeout: 4 * answerWithin,
		Nodes: func() []pb.BlobServiceClient { return []pb.BlobServiceClient{node} },
	}
}

func (b blobShelf) Put(ctx context.Context, via int, item Item) error {
	o := capability.PutOptions{Metadata: map[string]string{"value": item.Value}}
	_, err := b.client(via).Put(ctx, blobBucket, item.Name, bytes.NewReader(blobContent(item.Value)), o)
	return err
}

func (b blobShelf) Remove(ctx context.Context, via int, item Item) error {
	_, err := b.client(via).Delete(ctx, blobBucket, item.Name, "")
	return err
}

func (b blobShelf) Read(ctx context.Context, via int, items []Item) (map[string]string, error) {
	values := map[string]string{}
	for _, item := range items {
		open, err := b.client(via).Open(ctx, blobBucket, item.Name)
		if blob.Is(err, capability.NotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		got, err := io.ReadAll(open)
		_ = open.Close() // it was only read
		switch want := blobContent(item.Value); {
		case !bytes.HasPrefix(want, got), err == nil && len(got) < len(want):
			values[item.Name] = fmt.Sprintf("%d other bytes", len(got))
		case err != nil:
			return nil, fmt.Errorf("read %s: %w", item.Name, err)
		default:
			values[item.Name] = open.Metadata["value"]
		}
	}
	return values, nil
}
