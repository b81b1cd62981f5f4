package node

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/alert"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// openAlerts creates what tells people about problems.
func (n *node) openAlerts(context.Context) error {
	scheme := "https://"
	if n.access == nil {
		scheme = "http://"
	}
	n.alerts = alert.New(alert.Config{
		NodeName: n.cfg.NodeName, Version: n.cfg.Version, Path: filepath.Join(n.cfg.DataDir, "alerts"), Control: n.control,
		Metadata: n.fsm, Apply: n.cluster.Apply, Event: n.agent.RecordEvent, Log: n.cfg.Log, Page: scheme + n.addr(n.cfg.HTTPPort),
		Voters: func() (others []pb.AlertServiceClient) {
			for _, id := range slices.Concat(n.cluster.Voters(), n.cluster.Standbys()) {
				if m, _ := n.cluster.Member(id); id != n.id && m.State == "alive" {
					others = append(others, pb.NewAlertServiceClient(n.peers.Conn(id, m.RPCAddr)))
				}
			}
			return others
		},
	})
	return n.metrics.Register(n.alerts)
}

// warnings returns the problems that other parts than the control plane see.
func (n *node) warnings() (all problem.List) {
	all.AddTexts(problem.Critical, problem.Cluster, n.stray.warnings()...)
	all.AddTexts(problem.Warning, problem.Backup, n.backups.Warnings()...)
	return slices.Concat(all, problem.OfDNS(n.dns.Status()), n.contents.Problems(), n.alerts.Warnings())
}
