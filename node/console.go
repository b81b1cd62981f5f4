package node

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/web"
)

// console returns what the console of the page needs.
func (n *node) console() (web.Console, error) {
	program, err := runtime.ThisProgram()
	uploads := filepath.Join(n.cfg.DataDir, "uploads")
	return web.Console{
		Secret: func() []byte { return n.access.Secret() }, Keys: pb.NewKeyServiceClient(n.conn),
		Secrets: pb.NewSecretServiceClient(n.conn),
		Command: func(ctx context.Context, token string, args ...string) *exec.Cmd {
			cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // this program, without a shell
			// Without the node's variables, and with an address, it can't use the rights of the node's
			// socket.
			cmd.Env = []string{"WASMATRIX_ADDR=" + n.addr(n.cfg.RPCPort), "WASMATRIX_TOKEN=" + token, "TZ=UTC"}
			return cmd
		},
		Spool: func(size int64) (*os.File, error) {
			if err := errors.Join(n.budget.ForBlobs(2*size), os.MkdirAll(uploads, 0o700)); err != nil {
				return nil, err
			}
			return os.CreateTemp(uploads, "")
		},
	}, errors.Join(err, os.RemoveAll(uploads))
}
