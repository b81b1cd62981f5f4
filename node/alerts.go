package node

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/alert"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// openAlerts creates what tells people about problems.
func (n *node) openAlerts(context.Context) error {
	n.alerts = alert.New(alert.Config{
		NodeName: n.cfg.NodeName, Version: n.cfg.Version, Path: filepath.Join(n.cfg.DataDir, "alerts"), Control: n.control,
		Metadata: n.fsm, Apply: n.cluster.Apply, Event: n.agent.RecordEvent, Log: n.cfg.Log,
		Voters: func() (others []pb.AlertServiceClient) {
			for _, v := range (voters{n.cluster}).Voters() {
				known, ok := n.fsm.Node(v.NodeID)
				if v.NodeID != n.id && ok && slices.Contains(known.GetCapabilities(), fact.Alerts) {
					others = append(others, pb.NewAlertServiceClient(n.peers.Conn(v.NodeID, v.Addr)))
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
	return append(all, n.alerts.Warnings()...)
}
