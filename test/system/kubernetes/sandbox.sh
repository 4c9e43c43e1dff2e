#!/bin/bash
# sandbox.sh FOLDER COMMAND...
# The first process in the namespaces that sandbox.ts creates. It gives Kubernetes private versions of all that it writes to, and runs
# the command. When it ends, the kernel ends all other processes and drops the mounts.
set -euo pipefail
folder=$1
shift

mount -t tmpfs tmpfs /run
for path in /var/lib /var/log /var/cache /opt; do
  mkdir -p "$folder$path"
  mount --bind "$folder$path" "$path"
done

# Only the outer sandbox has this variable. The machines inside it inherit these two mounts.
if [ -n "${DEBIAN_PACKAGES:-}" ]; then
  debian=$DEBIAN_PACKAGES
  unset DEBIAN_PACKAGES
  mkdir /run/etc /run/etc-work
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work overlay /etc

  # buildah starts itself again with an empty environment, so LD_LIBRARY_PATH would not do.
  libraries=/lib/$(uname -m)-linux-gnu
  mkdir -p "$debian$libraries"
  mount -t overlay -o "lowerdir=/usr$libraries:$debian/usr$libraries:$debian$libraries" overlay "/usr$libraries"
fi

# In a cgroup namespace, a new mount shows only the subtree of the sandbox.
umount --lazy /sys
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controller in $CGROUP_CONTROLLERS; do
  mkdir "/sys/fs/cgroup/$controller"
  mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$controller"
done

# These flags belong to the whole machine. The kubelet insists on three of them, so it sees files with the values that it wants.
for flags in vm kernel fs; do mount --bind -o ro "/proc/sys/$flags" "/proc/sys/$flags"; done
for flag in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do
  copy=$(mktemp -p /run)
  echo "${flag#*=}" >"$copy"
  mount --bind "$copy" "/proc/sys/${flag%=*}"
done

# unshare has made the mounts private, so they are shared only with the containers.
mount --make-rshared /

# Without exec, because this shell must collect the processes that lose their parent.
"$@" || exit
