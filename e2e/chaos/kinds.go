package chaos

import "slices"

// Kind is a kind of fault.
type Kind string

const (
	// Kill kills a node with SIGKILL, and restarts it later.
	Kill Kind = "kill"
	// KillInUpdate kills the leader and the command during an update. It has a storm of its own.
	KillInUpdate Kind = "kill-in-update"
	// Hunt kills or freezes one leader of the databases after another. Only their storm has it.
	Hunt Kind = "hunt"
	// Pause freezes a node, and resumes it later.
	Pause Kind = "pause"
	// PowerLoss kills all nodes at once, loses unsynced data, and restarts them in random order.
	PowerLoss Kind = "power-loss"
	// Rollback replaces the data of a node by an older copy, like a backup of its host.
	Rollback Kind = "rollback"
	// CutHalves splits the network into two groups of nodes.
	CutHalves Kind = "cut-halves"
	// CutOne isolates a node.
	CutOne Kind = "cut-one"
	// CutLeader isolates the leader.
	CutLeader Kind = "cut-leader"
	// CutOneWay drops all packets that a node sends, or all that it receives.
	CutOneWay Kind = "cut-one-way"
	// CutPairs disconnects neighbors in a random ring. No node reaches all others, but there are no
	// separate groups.
	CutPairs Kind = "cut-pairs"
	// BlockUDP drops the UDP packets to a node, as a firewall that passes only TCP.
	BlockUDP Kind = "block-udp"
	// Slow delays the packets of a node, and loses, duplicates and reorders some.
	Slow Kind = "slow"
	// Narrow limits the link of a node to a few megabits per second, and loses up to 1 % of packets.
	Narrow Kind = "narrow"
	// DropLarge drops the large packets of a node, like a tunnel with a wrong MTU.
	DropLarge Kind = "drop-large"
	// FullDisk fills the disk of a node.
	FullDisk Kind = "full-disk"
	// HangDisk makes the disk of a node hang.
	HangDisk Kind = "hang-disk"
	// LockDisk makes the disk of a node read-only.
	LockDisk Kind = "lock-disk"
	// Rotate replaces the join token, and revokes a running node, so all others must replace the
	// key of gossip. The host returns as a new node, without data.
	Rotate Kind = "rotate"
	// Renew restarts a node with a certificate that it must renew soon.
	Renew Kind = "renew"
	// ClockStep shifts the wall clock of a node, and restores it later.
	ClockStep Kind = "clock-step"
	// Terminate stops a node with SIGTERM, and restarts it later.
	Terminate Kind = "terminate"
	// Wipe kills a node and erases its disk. The host returns as a new node.
	Wipe Kind = "wipe"
	// Delete deletes the files of a [Target].
	Delete Kind = "delete"
	// Flip changes up to 16 bits in a file of a [Target].
	Flip Kind = "flip"
	// Truncate cuts off the end of a file of a [Target].
	Truncate Kind = "truncate"
)

// Faults are the kinds of faults that storms combine. A change of this list changes the meaning of
// all seeds.
var Faults = slices.Concat(networkFaults,
	[]Kind{Kill, Pause, PowerLoss, Slow, FullDisk, HangDisk, LockDisk, ClockStep, Rotate, Renew, Rollback})

// networkFaults cut the network. A round has at most one of them at a time.
var networkFaults = []Kind{CutHalves, CutOne, CutLeader, CutOneWay, CutPairs, BlockUDP}

// securityFaults change credentials. They take turns, so that even a short storm has all of them.
var securityFaults = []Kind{Rotate, Renew}

// alone reports whether a fault needs a round of its own: it strikes all nodes or their data, so
// the cluster can't survive another one.
func (k Kind) alone() bool { return k == PowerLoss || k == Rollback || k == Hunt }

// cuts reports whether a fault cuts the network.
func (k Kind) cuts() bool { return slices.Contains(networkFaults, k) }
