package chaos

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// newMeans returns the tools for a storm's faults, and the hosts for the nodes.
func newMeans(t rig.T, s Storm) (means, []rig.Host) {
	t.Helper()
	hosts, rented, faults := s.Shape.Nodes, s.Rented, s.Shape.Faults
	m := means{disks: map[string]disk{}, lacking: map[Kind]error{}, step: (*rig.Node).StepClock}
	m.spoil = func(n *rig.Node, kind Kind) (func(), error) {
		spoil := n.HangDisk
		if kind == LockDisk {
			spoil = n.LockDisk
		}
		d, err := spoil()
		if err != nil {
			return nil, err
		}
		return d.Repair, nil
	}
	all := make([]rig.Host, hosts)
	network, err := rig.NewNetwork(t, hosts)
	if rented && err == nil {
		err = network.Rent()
	}
	if rented && err != nil {
		t.Fatalf("simulate rented hosts: %v", err)
	}
	if err == nil {
		m.wires, all = network, network.Hosts()
	} else {
		for _, kind := range append(slices.Clone(networkFaults), Slow, Narrow, DropLarge) {
			m.lacking[kind] = err
		}
	}
	if slices.Contains(faults, FullDisk) || slices.Contains(faults, PowerLoss) || s.Uneven {
		for i := range all {
			name := fmt.Sprintf("n%d", i+1)
			size := uint64(volumeSize)
			if s.Uneven {
				size, all[i].Env = unevenHosts[i].disk<<20, []string{fmt.Sprintf("WASMATRIX_MAX_MEMORY=%dMiB", unevenHosts[i].memory)}
			}
			if slices.Contains(faults, PowerLoss) {
				if all[i].Disk, err = rig.NewDisk(t, filepath.Join(s.Dir, name), size); err == nil {
					m.disks[name] = all[i].Disk
					continue
				}
				t.Logf("%s keeps unsynced data in a power failure: %v", name, err)
			}
			volume, err := rig.NewVolume(t, filepath.Join(s.Dir, name), size)
			if err != nil && s.Uneven {
				t.Fatalf("simulate disks of different sizes: %v", err)
			}
			if err != nil {
				m.lacking[FullDisk] = err
				break
			}
			m.disks[name], all[i].DataDir = volume, volume.Path()
		}
	}
	for kind, can := range map[Kind]func(rig.T) error{
		HangDisk: rig.CanSpoilDisks, LockDisk: rig.CanSpoilDisks, ClockStep: rig.CanStepClocks,
	} {
		if !slices.Contains(faults, kind) {
			continue
		}
		if err := can(t); err != nil {
			m.lacking[kind] = err
		}
	}
	return m, all
}
