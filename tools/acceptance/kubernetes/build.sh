#!/bin/bash
# build.sh: builds the guest's disk and a base image in the current directory. trial.py runs it.
set -eu
libraries=libssl3,libfmt9,libspdlog1.10,libprotobuf32,libabsl20220623,libstdc++6,procps
libraries+=,libproc2-0,libncursesw6

debian() {
    local options
    mapfile -t options < <(apt-config dump | sed -n 's/^Acquire::Check/--aptopt=&/p')
    rm -rf "$1"
    unshare --mount mmdebstrap --quiet --variant=apt "${options[@]}" "${@:2}" \
        --dpkgopt='path-exclude=/usr/share/'{man,doc,locale}/'*' bookworm "$1"
}

# This root stands in for debian:12-slim. Its only package source is a directory.
debian base
mkdir base/repo
(cd base/repo && apt-get download ${libraries//,/ } && apt-ftparchive packages . >Packages)
echo 'deb [trusted=yes] file:/repo ./' >base/etc/apt/sources.list

debian root --include=$libraries,systemd-sysv,udev,dbus,tiny-initramfs,linux-image-cloud-amd64 \
    --include=kmod,iproute2,iptables,conntrack,curl,openssl,python3,busybox-static \
    --include=containerd,runc,containernetworking-plugins,podman
micromamba create -qy -p "$PWD/conda" -c conda-forge kubernetes-{server,node,client}=1.34 \
    etcd coredns
cp conda/bin/{kube-{apiserver,controller-manager,scheduler,proxy},kubelet,kubectl,etcd,coredns} \
    root/usr/local/bin

echo guest >root/etc/hostname
printf '127.0.0.1 localhost\n192.0.2.1 guest\n' >root/etc/hosts
echo 'nameserver 192.0.2.1' >root/etc/resolv.conf
echo '/dev/vda / ext4 defaults 0 0' >root/etc/fstab
chroot root systemd-id128 new >root/etc/machine-id

# The agent runs each line that the host sends. A read fails while the host is not connected.
cat >root/usr/local/bin/agent <<'END'
#!/bin/bash
exec 3<>/dev/virtio-ports/agent || exit
while true; do
    if read -r line <&3; then HOME=/root bash -c "$line" 2>&1 3>&- | cat >&3 & else sleep 1; fi
done
END
chmod +x root/usr/local/bin/agent
printf '%s\n' '[Service]' ExecStart=/usr/local/bin/agent Restart=always RestartSec=3 \
    '[Install]' WantedBy=multi-user.target >root/etc/systemd/system/agent.service
chroot root systemctl -q enable agent
chroot root systemctl -q disable containerd podman{,.socket,-restart,-auto-update{,.timer}} \
    {apt-daily{,-upgrade},fstrim}.timer

kernel=$(ls root/lib/modules)
chroot root mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk "$kernel"
cp "root/boot/vmlinuz-$kernel" vmlinuz
cp root/boot/initrd initrd
mke2fs -qF -t ext4 -E lazy_journal_init -d root root.new 20G
mv root.new root.img
