#!/bin/bash
# Is the first process of a simulated machine. Usage: boot.sh NAME DISK SHARED
set -eu
name=$1 disk=$2 shared=$3
[ $$ = 1 ]

mount --make-rprivate /
mkdir "$disk"/{changes,work,root}
mount -t overlay -o "lowerdir=/,upperdir=$disk/changes,workdir=$disk/work" overlay "$disk/root"
cd "$disk/root"
mkdir -p rig old
mount --bind -o ro "$shared" rig
if [ -d "$shared/nfs" ]; then mount --bind "$shared/nfs" mnt; fi # all servers see the same files there
mount --rbind /dev dev
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs tmp
for dir in run root home var/log; do mount -t tmpfs -o mode=755 tmpfs $dir; done
pivot_root . old
cd /
umount --lazy /old

# From here on, only the overlay can be written.
rm -rf /{etc,var/lib,var/lib/private,usr/bin,usr/local/bin}/wasmatrix /etc/systemd/system/wasmatrix.* /etc/{resolv.conf,machine-id}
hostname "$name"
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
echo 'nameserver 203.0.113.1' >/etc/resolv.conf
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >/etc/hosts
ip link set lo up

if [ "$name" = laptop ]; then
	mkdir -m 700 /root/.ssh
	cp /rig/user /root/.ssh/id_ed25519
	echo "203.0.113.* $(cat /rig/host.pub)" >/root/.ssh/known_hosts
	cp -r /rig/shop /root/shop
	ln -s /rig/wasmatrix /usr/local/bin/wasmatrix
	touch /run/booted
	sleep infinity &
	wait
fi

# Rules before this one can drop the packets that arrive.
ip rule add pref 100 lookup local
ip rule del pref 0
useradd --create-home --no-user-group --password '*' deployer
usermod --password '*' root
printf 'Defaults logfile=/var/log/sudo\ndeployer ALL=(ALL) NOPASSWD: ALL\n' >/etc/sudoers.d/deployer
mkdir -p /run/sshd /run/systemd/system
ln -sf /rig/systemctl /usr/bin/systemctl
ln -sf /rig/systemctl /usr/bin/journalctl
printf 'HostKey /rig/host\nAuthorizedKeysFile /rig/user.pub .ssh/authorized_keys\nPasswordAuthentication no\n' >/etc/ssh/sshd_config
/usr/sbin/sshd -E /var/log/sshd
systemctl boot &
until [ -s /run/sshd.pid ] && [ -S /run/systemd/private ]; do sleep 0.02; done
touch /run/booted
wait
