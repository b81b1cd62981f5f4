package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/web"
)

// answerWaiting answers commands, health checks and the supervisor while the node waits for other
// nodes to admit it. Until then, its usual servers can't start.
func answerWaiting(ctx context.Context, cfg Config) (stop func(), err error) {
	waiting := rpc.Errorf(rpc.NoLeader, "this node is waiting to be admitted to a cluster; its log says why")
	page, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(cfg.Bind, strconv.Itoa(cfg.HTTPPort)))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var servers sync.WaitGroup
	health := &http.Server{Handler: web.Unavailable(waiting), ReadTimeout: time.Second, WriteTimeout: time.Second}
	servers.Go(func() {
		if err := health.Serve(page); !errors.Is(err, http.ErrServerClosed) {
			cfg.Log.WarnContext(ctx, "stopped answering health checks", "err", err)
		}
	})
	commands := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return waiting.GRPCStatus().Err()
	}))
	if socket, err := rpc.ListenSocket(rpc.SocketPath(cfg.DataDir)); err == nil { // see serveSocket
		servers.Go(func() { _ = commands.Serve(socket) }) // ends with Stop
	}
	if cfg.Pulse.Every > 0 {
		servers.Go(func() {
			for range wake.Every(ctx, cfg.Pulse.Every) {
				cfg.Pulse.Beat(Vitals{})
			}
		})
	}
	return func() {
		cancel()
		commands.Stop()
		_ = health.Close() // closes page, too
		servers.Wait()
	}, nil
}
