#!/bin/sh
# Installs the files in this directory at the same paths below /, and starts the servers. Run it as root.
# You can repeat it: it changes only what differs, and restarts nothing.
#   --no-start  install the files, but enable and start nothing
#   --force     replace edited files that have a new version, keeping a copy; skip the check of the host name
set -euf

# MACHINE

# This directory has a copy of each file as it was last installed, which reveals later edits.
record=/var/lib/apogee-install
# systemd finds the commands of units only here.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

fail() {
  printf 'install.sh: %s\n' "$*" >&2
  exit 1
}

has() { command -v "$1" >/dev/null; }
as_apogee() { setpriv --reuid apogee --regid apogee --clear-groups "$@"; }
same() { [ -f "$1" ] && [ -f "$2" ] && [ "$(sha256sum <"$1")" = "$(sha256sum <"$2")" ]; }
settings_in() { sed -n 's/^[[:space:]]*\([^#![:space:]=]*\)[[:space:]]*=[[:space:]]*/\1=/p' "$1" | sort; }
is_masked() { [ "$(systemctl is-enabled "$1" 2>/dev/null)" = masked ]; }
paths() { echo "$files" | cut -d ' ' -f 1; }

is_this_machine() {
  has ip || return 0
  for address in "$host" $(getent ahosts "$host" | cut -d ' ' -f 1); do
    case $(ip route get "$address" 2>/dev/null) in local*) return 0 ;; esac
  done
  return 1
}

# Prints the interface whose subnet contains an address.
interface_of() {
  case $1 in *:*) family=-6 ;; *) family=-4 ;; esac
  ip $family -o route show match "$1" | sed -n '/^default/d; / via /d; s/.* dev \([^ ]*\).*/\1/p' | head -n 1
}

# A broker that edits its file may order the settings differently from the generator.
has_same_settings() {
  case $1 in etc/apogee/*.conf) [ "$(settings_in "$1")" = "$(settings_in "/$1")" ] ;; *) false ;; esac
}

# Prints what to do with a file: nothing, keep (an edit), write or conflict.
action_for() {
  if same "$1" "/$1"; then echo nothing
  elif [ ! -e "/$1" ] || same "/$1" "$record/$1"; then echo write
  elif same "$1" "$record/$1"; then echo keep
  elif has_same_settings "$1"; then echo write
  else echo conflict
  fi
}

check_machine() {
  [ "$(id -u)" = 0 ] || fail 'run this script as root'
  [ -d /run/systemd/system ] || fail 'systemd is not running on this machine'
  has apogee || fail "apogee is not in $PATH: install Apogee, and link its command into /usr/local/bin"
  case $(readlink -f "$(command -v apogee)") in
  /home/* | ~root/*) fail 'the units cannot read home directories: install Apogee elsewhere, such as in /opt' ;;
  esac
  for pair in $virtual_addresses; do
    for tool in keepalived ip ss bash; do has $tool || fail "a virtual address requires $tool: install it first"; done
    [ -n "$(interface_of "${pair#*=}")" ] || fail "the virtual address ${pair#*=} is in no subnet of this machine"
  done
  for path in $(paths); do [ -f "$path" ] || fail "$path is missing: copy the whole directory"; done
  [ -z "$force" ] || return 0
  if [ -f $record/host ]; then
    [ "$(cat $record/host)" = "$host" ] || fail "this directory is for $host, but this machine is $(cat $record/host)"
  else
    is_this_machine || fail "this directory is for $host, which does not resolve to this machine; behind a NAT, add --force"
  fi
  edited=
  for path in $(paths); do [ "$(action_for "$path")" != conflict ] || edited="$edited /$path"; done
  [ -z "$edited" ] || fail "nothing was installed, because these files have changed both here and in the new version:$edited.
To keep an edit, repeat it where you generate the files: with --set, or in the output directory. An edit of this copy is lost with the next one.
Then copy the directory again. If the files still differ, add --force, which saves and replaces the installed ones."
}

# The servers own /etc/apogee, so root must not follow links in it. An invalid configuration does not replace a valid one.
write_server_file() {
  staged=/${1%/*}/new.${1##*/}
  as_apogee sh -ec 'umask 077; mkdir -p "${1%/*}"; cat >"$1"; sync "$1"' sh "$staged" <"$1"
  case $1 in
  */namesrv.conf) role=namesrv ;;
  *.conf) role=broker ;;
  *.json) role=proxy ;;
  *) role= ;;
  esac
  if [ -n "$role" ] && ! problems=$(cd / && as_apogee env HOME=/ apogee config check "$staged" --role $role 2>&1 </dev/null); then
    as_apogee rm "$staged"
    fail "$1 is invalid, and was not installed:
$problems"
  fi
  as_apogee mv "$staged" "/$1"
}

write_file() {
  case $1 in
  etc/apogee/*) write_server_file "$1" ;;
  *.sh) install -D -m 755 "$1" "/$1" ;;
  *) install -D -m 644 "$1" "/$1" ;;
  esac
}

install_files() {
  id apogee >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/apogee --shell /usr/sbin/nologin apogee
  install -d -o apogee -g apogee -m 750 /etc/apogee
  install -d -m 700 $record
  echo "$host" >$record/host
  for directory in $backup_directories; do
    mkdir -p "${directory%/*}"
    [ -d "$directory" ] || install -d -o apogee -g apogee -m 700 "$directory"
    as_apogee test -w "$directory" || fail "the user apogee cannot write backups to $directory: check it and its parents"
  done
  while read -r path users; do
    action=$(action_for "$path")
    if [ "$action" = keep ]; then
      echo "kept /$path, which was edited on this machine"
    elif [ "$action" != nothing ]; then
      if [ -f "/$path" ] && { [ "$action" = conflict ] || [ "${path##*.}" = conf ]; }; then
        copy=$record/replaced/$(date +%Y%m%dT%H%M%S)/$path
        install -D -m 600 "/$path" "$copy"
        echo "saved /$path as $copy"
      fi
      write_file "$path"
      echo "installed /$path"
      # A later run reloads these units if this one fails first.
      printf ' %s ' "$users" >>$record/changed
    fi
    install -D -m 600 "$path" "$record/$path"
  done <<END
$files
END
  for pair in $virtual_addresses; do
    echo "interface $(interface_of "${pair#*=}")" >"/etc/keepalived/apogee-${pair%%=*}.interface"
  done
  systemctl daemon-reload
}

# Masking a retired broker also covers its other units on this machine.
omit_masked_units() {
  wanted=
  for unit in $units; do
    name=${unit#*@}
    if is_masked "$unit" || is_masked "apogee-broker@${name%.timer}"; then
      echo "skipped $unit, which is masked"
    else
      wanted="${wanted:+$wanted }$unit"
    fi
  done
  units=$wanted
}

start_units() {
  omit_masked_units
  [ -n "$units" ] || return 0
  changed=$(cat $record/changed 2>/dev/null || true)
  reloaded=
  for unit in $units; do
    case $changed in *" $unit "*) if systemctl --quiet is-active "$unit"; then reloaded="$reloaded $unit"; fi ;; esac
  done
  systemctl --quiet enable $units
  for unit in $reloaded; do systemctl reload "$unit" || fail "$unit rejects its new files: see journalctl -u $unit"; done
  rm -f $record/changed
  systemctl start $units || fail "a unit did not start: see journalctl -u 'apogee-*'"
  echo "running: $units"
  [ -z "$reloaded" ] || echo "Running units were reloaded. If their logs say that a change needs a restart, or a unit file has changed,
run this on one machine at a time: systemctl restart$reloaded"
}

force= start=yes
for option in "$@"; do
  case $option in
  --force) force=yes ;;
  --no-start) start= ;;
  *) fail "unknown option $option; the options are --no-start and --force" ;;
  esac
done
cd "$(dirname "$0")"
umask 022
check_machine
install_files
[ -z "$start" ] || start_units
