//go:build all

package sshhosts

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// An emulated processor would compile a guest for minutes, so the app is a static site.
//
//test:systemd
func TestOneHostLivesThroughAYearUnderSystemd(t *testing.T) {
	image := os.Getenv("WASMATRIX_TEST_DEBIAN")
	if image == "" {
		t.Skip("run it with `make test-systemd`")
	}
	if !canRun() {
		t.Fatal(needs)
	}
	w := newWorld(t)
	w.a.becomeVirtual(image, w.authority.OwnFile)
	v := w.beginWithOneHost("/rig/site")
	w.addHTTPS("/rig/site", v)
	w.startBackup(w.a)
	w.a.run("find /mnt/backup -type f | grep .")
	w.upgradeAtTheSecondTry(w.a)
	v.areServed(t)
	w.waitBackup()

	w.a.run("journalctl -u wasmatrix -p info..info -o cat | grep '^time=.*joined the cluster'")
	w.a.run("! journalctl -u wasmatrix -p info..info -o cat | grep -E '^time=[^ ]* level=(WARN|ERROR)'")

	w.types("cluster up root@b --yes --binary next", "ready with 2 nodes")
	w.types("node remove a", "removed node a")
	rig.Wait(t, "systemd to give up", patience, func() error {
		_, err := w.a.try("systemctl is-failed wasmatrix && journalctl -u wasmatrix -p err | grep 'cluster remove'")
		return err
	})
	w.types("cluster remove root@a --yes")
	w.a.isEmpty()
	v.areServed(t)
}

// becomeVirtual replaces the first server by a virtual machine with 1 GB and one processor.
func (m *machine) becomeVirtual(image, authority string) {
	m.t.Helper()
	disk := m.t.TempDir() + "/disk"
	shell(m.t, `root=$(mktemp -d -p "$1"); trap 'rm -rf "$root"' EXIT; cp -al "$1/root/." "$root"
		install -D -m 600 "$3/user.pub" "$root/root/.ssh/authorized_keys"
		install -D -m 644 "$4" "$root/etc/ssl/certs/pebble.pem"
		install -m 600 "$3/host" "$root/etc/ssh/host"
		printf 'HostKey /etc/ssh/host\nKexAlgorithms curve25519-sha256\n' >"$root/etc/ssh/sshd_config.d/test.conf"
		mke2fs -q -t ext4 -d "$root" "$2" 8G
		for net in public private; do
			ip link set dev a-$net down; ip tuntap add vm-$net mode tap; ip link set dev vm-$net master $net up
		done`, image, disk, shared, authority)
	qemu := exec.Command("qemu-system-x86_64", "-accel", "kvm", "-accel", "tcg", "-cpu", "Westmere,+rdrand", "-m", "1024",
		"-nodefaults", "-display", "none", "-serial", "stdio", "-device", "virtio-rng-pci", "-kernel", image+"/vmlinuz",
		"-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off no_timer_check",
		"-drive", "if=none,id=disk,format=raw,file="+disk, "-device", "nvme,drive=disk,serial=1",
		"-nic", "tap,model=virtio-net-pci,script=no,downscript=no,ifname=vm-public",
		"-nic", "tap,model=virtio-net-pci,script=no,downscript=no,ifname=vm-private")
	qemu.Stdout, qemu.Stderr = os.Stderr, os.Stderr
	must(m.t, qemu.Start())
	m.run(`install -m 600 /rig/user key; echo "* $(cat /rig/host.pub)" >known_hosts`)
	m.virtual = true
	m.t.Cleanup(func() {
		if m.t.Failed() {
			m.t.Log(m.try("journalctl -u wasmatrix -n 100"))
		}
		m.virtual = false
		_ = qemu.Process.Kill()
		_ = qemu.Wait()
		shell(m.t, "ip link del vm-public; ip link del vm-private")
	})
	rig.Wait(m.t, "the virtual machine", 3*patience, func() error {
		_, err := m.try("true")
		return err
	})
}

// overSSH returns a command that runs a script on a virtual machine.
func (m *machine) overSSH(text string) *exec.Cmd {
	cmd := exec.Command("ssh", "-F", "none", "-i", m.path("/root/key"), "-o", "UserKnownHostsFile="+m.path("/root/known_hosts"),
		"-o", "LogLevel=ERROR", "-o", "ConnectTimeout=20", "root@"+m.public, `bash -ec "$(cat)" </dev/null`)
	cmd.Stdin = strings.NewReader(text)
	return cmd
}
