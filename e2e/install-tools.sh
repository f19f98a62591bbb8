#!/bin/sh
# Installs commands that a Debian machine may lack. Each argument is a command, `=` and its package where that has another
# name: install-tools.sh strace ip=iproute2. Needs root, or sudo without a password if CI is set; does nothing when all is there.
# The absolute path of a file can stand in place of a command. The services of the packages are neither started nor enabled.
set -eu

missing=
for tool in "$@"; do
  case "$tool" in /*) [ -e "${tool%%=*}" ] && continue ;; esac
  PATH="$PATH:/usr/sbin:/sbin" command -v "${tool%%=*}" >/dev/null 2>&1 || missing="$missing ${tool#*=}"
done

[ -z "$missing" ] && exit 0
if [ "$(id -u)" -ne 0 ]; then
  [ -z "${CI:-}" ] || exec sudo -n -E sh "$0" "$@"
  echo "root is needed to install:$missing" >&2
  exit 1
fi
echo "installing$missing"
export DEBIAN_FRONTEND=noninteractive
# Suites that run side by side install one after the other, because apt fails while another apt runs.
exec 9<"$(command -v apt-get)"
flock 9
# Debian's packages ask this script whether they may start a service; 101 means no.
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
  trap 'rm -f "$policy"' EXIT
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod +x "$policy"
fi
# Prints the links that start a service at boot or at login.
enabled_services() {
  find /etc/systemd /etc/rc?.d -type l \( -path '*.target.wants/*' -o -name 'S[0-9]*' \) 2>/dev/null || true
}
enabled=$(enabled_services)
# Package lists may be absent or old: they are only fetched when the first try fails.
# shellcheck disable=SC2086
apt-get install -y --no-install-recommends $missing >/dev/null 2>&1 || {
  apt-get update
  apt-get install -y --no-install-recommends $missing
}
enabled_services | grep -vxF "$enabled" | xargs -r rm
