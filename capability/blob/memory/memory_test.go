package memory

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability/blob/blobtest"
)

func TestBlobsInMemoryBehaveLikeThoseOfNodes(t *testing.T) { blobtest.Run(t, &Blobs{}) }
