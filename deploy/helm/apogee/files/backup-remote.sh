#!/bin/sh
# Copies a directory of `apogee backup` to or from an rclone crypt remote; see docs/operating/backup.md. Needs rclone and flock.
#
#   backup-remote.sh upload DIRECTORY REMOTE:PATH
#   backup-remote.sh download DIRECTORY REMOTE:PATH     exits with 66 if the remote has no backup
#
# A backup directory reuses file names for new content, so an upload never overwrites the objects of another one:
#
#   files/UPLOAD/FILE   the files that changed since the previous upload; UPLOAD is a sequence number and a random suffix
#   indexes/UPLOAD      written last; a line "SIZE MTIME FILE UPLOAD" for each file of the directory
#
# The local file `uploads` lists the uploads that the directory has downloaded or started.
set -eu
umask 077
export LC_ALL=C

fail() {
  echo "$1" >&2
  exit "${2:-1}"
}

# Runs rclone, and treats a missing path (exit code 3) as empty.
if_present() {
  rclone "$@" 2>"$work/errors" || [ $? = 3 ] || fail "$(cat "$work/errors")"
}

# Fetches the indexes, and sets `newest` to the last complete upload, if any.
fetch_indexes() {
  rm -rf "$work/indexes"
  mkdir "$work/indexes"
  if_present copy "$remote/indexes" "$work/indexes" --include '/{{[0-9]+-[0-9a-f]+}}'
  newest=$(ls "$work/indexes" | sort -n | tail -n 1)
}

lock() {
  exec 9>>"$directory/uploads"
  flock -n 9 || fail "UPLOAD_LOCKED: cannot lock $directory/uploads; wait until the other upload or download has finished"
}

list_directory() {
  rclone lsf "$directory" -R --files-only --format stp --separator ' ' --time-format unixnano \
    --include '/manifest' --include '/log/*' --include '/tables-*/*' >"$work/unsorted"
  sort "$work/unsorted"
}

# Checks the manifest's checksum, and that each file of each restore point has at least the listed size.
check_directory() {
  advice='run `apogee verify`'
  sum=$(head -n 1 "$directory/manifest" | tr -d '\n' | rclone hashsum crc32 | cut -c 1-8)
  [ "$sum" = "$(printf %08x "$(sed -n 2p "$directory/manifest")")" ] ||
    fail "BACKUP_DAMAGED: $directory/manifest does not match its checksum; $advice"
  lost=$(tr -d '"' <"$directory/manifest" | tr '{}' '\n\n' | awk -F '[:,]' '
    function need(file, bytes) { if (!(file in size) || size[file] < bytes + 0) lost = file }
    FILENAME == ARGV[1] { split($0, word, " "); size[word[3]] = word[1] + 0; next }
    /generation:[0-9]+,origin:$/ { point = $(NF - 2) }
    $1 == "name" { name = $2; sub(".*/", "", name); need("tables-" point "/" name, $4) }
    $1 == "from" { need("log/" substr("00000000000000000000", length($2) + 1) $2 ($12 == "" ? "" : "." $12), $6) }
    END { print lost }' "$work/before" -)
  [ -z "$lost" ] || fail "BACKUP_DAMAGED: $directory/$lost is missing or truncated; $advice"
}

upload() {
  [ -f "$directory/manifest" ] || fail "BACKUP_NOT_FOUND: $directory contains no completed backup"
  lock
  list_directory >"$work/before"
  check_directory
  fetch_indexes
  parent=$newest
  : >"$work/parent"
  number=0
  if [ -n "$parent" ]; then
    grep -qx "$parent" "$directory/uploads" ||
      fail "UPLOAD_OTHER_BACKUP: $directory does not continue the backup in $remote; download that into a new directory, or use a new remote path"
    cp "$work/indexes/$parent" "$work/parent"
    number=${parent%-*}
  fi
  # An interrupted upload keeps its name, so that it resumes.
  own=$(tail -n 1 "$directory/uploads")
  [ "${own%-*}" = $((number + 1)) ] || own=$((number + 1))-$(od -An -N8 -tx1 /dev/urandom | tr -d ' \n')

  # An unchanged file keeps its object, unless that has disappeared.
  if_present lsf "$remote/files" -R --files-only --fast-list --format sp --separator ' ' >"$work/stored"
  awk -v own="$own" '
    FILENAME == ARGV[1] { stored[$0] = 1; next }
    FILENAME == ARGV[2] { if (($1 " " $4 "/" $3) in stored) kept[$1 " " $2 " " $3] = $4; next }
    { print $0, (($0 in kept) ? kept[$0] : own) }' "$work/stored" "$work/parent" "$work/before" >"$work/index"
  if cmp -s "$work/index" "$work/parent"; then
    echo "$remote is up to date"
    return
  fi
  grep -qx "$own" "$directory/uploads" || { echo "$own" >>"$directory/uploads" && sync "$directory/uploads"; }
  awk -v own="$own" '$4 == own { print $3 }' "$work/index" >"$work/changed"
  [ ! -s "$work/changed" ] || rclone copy "$directory" "$remote/files/$own" --files-from "$work/changed"

  list_directory >"$work/after"
  cmp -s "$work/before" "$work/after" || fail "BACKUP_CHANGED: a backup modified $directory during the upload; upload again"
  fetch_indexes
  [ "$newest" = "$parent" ] || fail "UPLOAD_OTHER_BACKUP: another directory was uploaded to $remote during this upload"
  rclone copyto "$work/index" "$remote/indexes/$own"
  remove_unused
  echo "Uploaded $directory to $remote"
}

# Keeps the previous upload, which a download may be reading, and the files of uploads that may still be running.
remove_unused() {
  ls "$work/indexes" | awk -F - -v number="$number" '$1 + 0 < number + 0' >"$work/unused"
  [ ! -s "$work/unused" ] || rclone delete "$remote/indexes" --files-from "$work/unused"
  [ -n "$parent" ] || return 0
  cat "$work/index" "$work/indexes/$number"-* >"$work/used"
  awk -v number="$number" '
    FILENAME == ARGV[1] { used[$4 "/" $3] = 1; next }
    { split($2, part, "-") }
    part[1] + 0 <= number + 0 && !($2 in used) { print $2 }' "$work/used" "$work/stored" >"$work/unused"
  [ ! -s "$work/unused" ] || rclone delete "$remote/files" --fast-list --files-from "$work/unused"
}

download() {
  [ ! -e "$directory/manifest" ] || fail "BACKUP_FOLDER_NOT_EMPTY: $directory already contains a backup; use a new directory"
  fetch_indexes
  [ -n "$newest" ] || fail "BACKUP_NOT_FOUND: $remote contains no complete upload, or has another crypt password" 66
  mkdir -p "$directory"
  lock
  staging=$directory/download.tmp
  awk '{ print $4 "/" $3 }' "$work/indexes/$newest" >"$work/objects"
  rclone copy "$remote/files" "$staging" --fast-list --files-from "$work/objects"
  manifest=$staging/$(grep '/manifest$' "$work/objects")
  [ -f "$manifest" ] || fail "BACKUP_DAMAGED: $remote has lost its manifest"
  lost=
  while read -r object; do
    file=${object#*/}
    [ "$file" != manifest ] || continue
    [ -d "$directory/${file%/*}" ] || mkdir "$directory/${file%/*}"
    if [ -f "$staging/$object" ]; then mv "$staging/$object" "$directory/$file"; else lost=$file; fi
  done <"$work/objects"
  echo "$newest" >"$directory/uploads"
  # Until it has its manifest, the directory is not a backup.
  mv "$manifest" "$directory/manifest"
  rm -r "$staging"
  [ -z "$lost" ] || fail "BACKUP_DAMAGED: $remote has lost files, such as $lost; \`apogee verify\` lists the intact restore points"
  echo "Downloaded $remote to $directory"
}

case "$# ${1:-} ${3:-}" in
  '3 upload '?*:?* | '3 download '?*:?*) ;;
  *) fail "usage: $0 upload|download DIRECTORY REMOTE:PATH" 2 ;;
esac
# The path is absolute, because rclone would take a colon in a relative one for a remote.
case $2 in /*) directory=$2 ;; *) directory=$PWD/$2 ;; esac
remote=${3%/}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 143' HUP INT TERM

rclone listremotes --type crypt >"$work/remotes"
grep -qxF -e "${remote%%:*}:" "$work/remotes" ||
  fail "UPLOAD_NOT_ENCRYPTED: ${remote%%:*} is not an rclone remote of type crypt; backups contain passwords"
"$1"
