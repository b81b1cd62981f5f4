package node

import (
	"errors"
	"strings"
	"syscall"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// advised adds advice to errors that the operator can fix, such as a port that is in use.
func advised(err error) error {
	if _, ok := errors.AsType[*cluster.NameTakenError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if _, ok := errors.AsType[*cluster.ForeignClusterError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if _, ok := errors.AsType[*cluster.CopiedError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if _, ok := errors.AsType[*cluster.VersionError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if damage.Is(err) {
		return rpc.Errorf(rpc.InvalidRequest, "%w, and no other node has the metadata: "+
			"move raft.db and snapshots out of that directory, start the node again, run `wasmatrix operator recover`, "+
			"and restore a snapshot. Keys and databases are kept", err)
	}
	switch {
	case causedBy(err, syscall.EADDRINUSE):
		return rpc.Errorf(rpc.InvalidRequest,
			"%w; if another node is running here, stop it, or choose another port or --bind", err)
	case causedBy(err, syscall.EADDRNOTAVAIL):
		return rpc.Errorf(rpc.InvalidRequest, "%w; set --bind to an address of this host", err)
	}
	return err
}

// causedBy reports whether number is the cause of err. The libraries for gossip and messaging pass
// on causes only as text.
func causedBy(err error, number syscall.Errno) bool {
	return errors.Is(err, number) || err != nil && strings.Contains(err.Error(), number.Error())
}
