#!/bin/bash
# Usage: debian.sh DIR
#
# Puts the kernel and the files of a small Debian 12 into DIR, unless they are there. Needs root and Debian's packages.
set -euo pipefail
[ ! -f "$1/vmlinuz" ] || exit 0
mkdir -p "$1" && cd "$1"
rm -rf root
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
debootstrap --variant=minbase --include=systemd-sysv,dbus,kmod,openssh-server,sudo,iproute2,procps bookworm root "$mirror"

# The kernel for clouds reads an NVMe disk without an initrd. Installing its package would build one.
chroot root sh -ec 'cd /tmp; apt-get update
	apt-get download "$(apt-cache depends linux-image-cloud-amd64 | awk "/Depends/ { print \$2; exit }")"
	dpkg -x linux-image-*.deb kernel; cp -a kernel/lib/modules /usr/lib; depmod "$(ls kernel/lib/modules)"
	mv kernel/boot/vmlinuz-* /vmlinuz; rm -r kernel ./*.deb /var/lib/apt/lists/*; apt-get clean'

cat >root/etc/systemd/system/addresses.service <<'END'
[Unit]
Before=network-online.target ssh.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=modprobe -a virtio_pci virtio_net virtio_rng
ExecStart=ip addr add 203.0.113.11/24 dev eth0
ExecStart=ip addr add 10.0.0.11/24 dev eth1
ExecStart=ip link set eth0 up
ExecStart=ip link set eth1 up
ExecStart=ip route add default via 203.0.113.1

[Install]
WantedBy=multi-user.target
END
chroot root systemctl enable addresses.service
# Under emulation, these would only make the boot slow.
chroot root systemctl mask getty.target systemd-logind.service apt-daily{,-upgrade}.timer
echo a >root/etc/hostname
echo '127.0.0.1 localhost a' >root/etc/hosts
echo 'nameserver 203.0.113.1' >root/etc/resolv.conf
mv root/vmlinuz .
