package main

import (
	"fmt"
	"time"
)

// overSSH sets up and upgrades simulated servers. It needs root, sshd, sudo and knotd.
func overSSH(b *bench) {
	found := b.goBench("e2e/sshhosts", ".", "1x")
	report(b, "from three empty hosts to an app with HTTPS", int(b.metric(found, "Up commands")), 2, "commands")
	report(b, "upgrade of three hosts from 0.7", int(b.metric(found, "Upgrade commands")), 1, "command")
	sent := b.metric(found, "Upgrade sent")
	b.reportNone(fmt.Sprintf("failed requests meanwhile, of %.0f", sent), b.metric(found, "Upgrade failed"))
	gone := time.Duration(b.metric(found, "Up s/record") * float64(time.Second))
	report(b, "the leader's host loses power, until its DNS record is gone", gone, 20*time.Second, "")
}
