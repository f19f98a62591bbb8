#!/bin/bash
# Process 1 of a node: node.sh NAME ADDRESS CONFIGURATION_FOLDER PROGRAM_FOLDER IMAGE_ARCHIVE. It must run in new
# namespaces of every kind except user, and exits when containerd, the kubelet or kube-proxy does.
set -eu
[ $$ = 1 ] || { echo 'node.sh must be process 1 of a new PID namespace' >&2; exit 1; }
name=$1 address=$2 bin=$4 images=$5
cd "$3"

# Mounted again inside the cgroup namespace, the hierarchies show only this node's subtree.
version=$(stat -f -c %T /sys/fs/cgroup)
umount --lazy /sys
mount -t sysfs -o ro sysfs /sys
if [ "$version" = cgroup2fs ]; then
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  # Only a group without processes can delegate controllers.
  mkdir /sys/fs/cgroup/init
  echo 1 >/sys/fs/cgroup/init/cgroup.procs
  echo '+cpu +cpuset +memory +pids' >/sys/fs/cgroup/cgroup.subtree_control
else
  mount -t tmpfs cgroup /sys/fs/cgroup
  for controllers in $(cut -d: -f2 /proc/self/cgroup); do
    folder=/sys/fs/cgroup/${controllers#name=}
    mkdir "$folder"
    mount -t cgroup -o "${controllers/name=/none,name=}" cgroup "$folder"
  done
fi

for folder in /run /var/lib /var/log; do mount -t tmpfs tmpfs $folder; done
echo "$name" >/proc/sys/kernel/hostname
echo 1 >/proc/sys/net/ipv4/ip_forward

# Only the network settings belong to the node. The kubelet requires certain values of others, so it gets copies.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
(cd sysctl && find . -type f -exec mount --bind {} /proc/sys/{} \;)
mount --make-rshared /

containerd --config containerd.toml &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
ctr --timeout 5m --connect-timeout 5m --namespace k8s.io images import "$images"
"$bin/kubelet" --config kubelet.json --kubeconfig ../kubeconfig --node-ip "$address" --housekeeping-interval 1m &
"$bin/kube-proxy" --config kube-proxy.json &
wait -n
