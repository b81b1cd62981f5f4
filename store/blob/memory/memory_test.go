package memory

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestBlobsInMemoryBehaveLikeThoseOfNodes(t *testing.T) { blobtest.Run(t, &Blobs{}) }
