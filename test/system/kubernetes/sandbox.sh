#!/bin/bash
# sandbox.sh FOLDER COMMAND...
# The init process for the namespaces that sandbox.ts creates. It mounts a private version of every path that Kubernetes
# writes to, then runs the command. When it exits, the kernel kills all other processes and removes the mounts.
set -euo pipefail
folder=$1
shift

mount -t tmpfs tmpfs /run
for path in /var/lib /var/log /var/cache /opt; do
  mkdir -p "$folder$path"
  mount --bind "$folder$path" "$path"
done

# This variable is only set for the outer sandbox. The nested machines inherit these two mounts.
if [ -n "${DEBIAN_PACKAGES:-}" ]; then
  debian=$DEBIAN_PACKAGES
  unset DEBIAN_PACKAGES
  mkdir /run/etc /run/etc-work
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work overlay /etc

  # LD_LIBRARY_PATH wouldn't work here, because buildah re-executes itself with an empty environment.
  libraries=/lib/$(uname -m)-linux-gnu
  mkdir -p "$debian$libraries"
  mount -t overlay -o "lowerdir=/usr$libraries:$debian/usr$libraries:$debian$libraries" overlay "/usr$libraries"
fi

# Remount the cgroups: inside a cgroup namespace, a fresh mount shows only the sandbox's subtree.
umount --lazy /sys
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controller in $CGROUP_CONTROLLERS; do
  mkdir "/sys/fs/cgroup/$controller"
  mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$controller"
done

# These sysctls affect the whole host, so make them read-only. The kubelet requires specific values for three of them,
# so mount files with those values over the real ones.
for flags in vm kernel fs; do mount --bind -o ro "/proc/sys/$flags" "/proc/sys/$flags"; done
for flag in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do
  copy=$(mktemp -p /run)
  echo "${flag#*=}" >"$copy"
  mount --bind "$copy" "/proc/sys/${flag%=*}"
done

# unshare already made the mounts private, so this shares them only with the containers.
mount --make-rshared /

# Don't use exec, because this shell has to reap orphaned processes.
"$@" || exit
