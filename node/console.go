package node

import (
	"errors"
	"os"
	"path/filepath"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/web"
)

// console returns what the console of the page needs.
func (n *node) console() (web.Console, error) {
	uploads := filepath.Join(n.cfg.DataDir, "uploads")
	return web.Console{
		Secret: func() []byte { return n.access.Secret() }, Keys: pb.NewKeyServiceClient(n.conn),
		Secrets: pb.NewSecretServiceClient(n.conn), Conn: n.conn, Memory: n.memory,
		Spool: func(size int64) (*os.File, error) {
			if err := errors.Join(n.budget.ForBlobs(2*size), os.MkdirAll(uploads, 0o700)); err != nil {
				return nil, err
			}
			return os.CreateTemp(uploads, "")
		},
	}, os.RemoveAll(uploads)
}
