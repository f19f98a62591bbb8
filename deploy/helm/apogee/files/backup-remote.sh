#!/bin/sh
# Copies a directory of `apogee backup` to or from an rclone crypt remote; see docs/operating/backup.md. Needs flock, and rclone 1.60 or
# later.
#
#   backup-remote.sh upload DIRECTORY REMOTE:PATH
#   backup-remote.sh download DIRECTORY REMOTE:PATH     exits with 66 if the remote has no backup
#   backup-remote.sh check REMOTE:PATH                  likewise
#
# A backup directory reuses file names for new content, so an upload never overwrites the objects of another one:
#
#   files/UPLOAD/FILE   the files that changed since the previous upload; UPLOAD is a sequence number and a random suffix
#   indexes/UPLOAD      completes the upload; a line "SIZE MTIME FILE UPLOAD" for each file of the directory
#   manifests/UPLOAD    written after the index; a second copy of the manifest, which also reveals a lost index
#   damaged             the objects that a check has found damaged, until an upload has replaced them
#
# The manifest has the checksum of every file, so any object that matches it can stand in for a damaged one.
# The local file `uploads` lists the uploads that the directory has downloaded or started.
set -eu
umask 077
export LC_ALL=C

fail() {
  echo "$1" >&2
  exit "${2:-1}"
}

# rclone also reads every flag from an environment variable, and many flags change what it lists, copies or prints. Keep
# only the variables that define a remote or tune the connection.
drop_variables() {
  backends=
  for name in $(awk 'BEGIN { for (name in ENVIRON) if (name ~ /^RCLONE_[A-Za-z0-9_]+$/) print name }'); do
    case ${name#RCLONE_} in
      CONFIG | CONFIG_* | PASSWORD_COMMAND | ASK_PASSWORD | CACHE_DIR | TEMP_DIR) continue ;;
      CA_CERT | CLIENT_CERT | CLIENT_KEY | CLIENT_PASS | NO_CHECK_CERTIFICATE | HEADER | HEADER_DOWNLOAD | HEADER_UPLOAD) continue ;;
      BIND | DSCP | DISABLE_HTTP2 | DISABLE_HTTP_KEEP_ALIVES | NO_GZIP_ENCODING | USE_COOKIES | USER_AGENT) continue ;;
      BWLIMIT | BWLIMIT_FILE | TPSLIMIT | TPSLIMIT_BURST | TRANSFERS | CHECKERS | MAX_CONNECTIONS | MULTI_THREAD_*) continue ;;
      BUFFER_SIZE | MAX_BUFFER_MEMORY | USE_MMAP | TIMEOUT | CONTIMEOUT | EXPECT_CONTINUE_TIMEOUT | RETRIES_SLEEP) continue ;;
      # With 0, rclone does nothing and succeeds.
      RETRIES | LOW_LEVEL_RETRIES) ! printenv "$name" | grep -qx '[1-9][0-9]*' || continue ;;
      LOCAL_* | *_VERSIONS | *_VERSION_DELETED | CRYPT_PASS_BAD_BLOCKS) ;;
      *)
        backends=${backends:-$(env -i PATH="$PATH" HOME="$work" rclone help backends | awk '/^  [a-z]/ { print toupper($1) }')}
        option=${name#RCLONE_}
        ! echo "$backends" | grep -qxF "${option%%_*}" || continue
        ;;
    esac
    echo "$name is ignored, because it neither defines a remote nor tunes the connection" >&2
    unset "$name"
  done
}

# Hashes a known input, to check that rclone runs and prints nothing but data.
require_rclone() {
  [ "$(printf 123456789 | rclone hashsum crc32 2>"$work/errors")" = 'cbf43926  -' ] || fail "$(cat "$work/errors")
RCLONE_UNUSABLE: rclone does not print a plain checksum; install version 1.60 or later, and check its configuration"
  rclone listremotes --long >"$work/remotes"
  awk -F ': *' -v name="${remote%%:*}" '$1 == name && $2 ~ /^crypt( |$)/ { found = 1 } END { exit !found }' "$work/remotes" ||
    fail "UPLOAD_NOT_ENCRYPTED: ${remote%%:*} is not an rclone remote of type crypt; backups contain passwords"
}

# Prints the likely cause of the errors in a file, if the storage has refused a request.
cause_of() {
  refused="BUCKET_REFUSED: the storage of $remote"
  case $(cat "$1") in
    *NoSuchBucket*) echo "BUCKET_NOT_FOUND: the bucket of $remote does not exist; check the crypt remote's \`remote\` and the endpoint, or create the bucket" ;;
    *InvalidObjectState* | *'Object in GLACIER'*) echo "BACKUP_ARCHIVED: objects of $remote are in an archive storage class; restore them there, and remove the lifecycle rule" ;;
    *SecondLevelDomainForbidden* | *PathStyleDomainForbidden*) echo "$refused takes no path-style requests; set \`provider\` to that of the service, such as Alibaba or TencentCOS" ;;
    *InvalidAccessKeyId*) echo "$refused does not know the access key; check \`access_key_id\` and the endpoint" ;;
    *SignatureDoesNotMatch*) echo "$refused rejects the signature; check \`secret_access_key\`, and any proxy in between" ;;
    *RequestTimeTooSkewed*) echo "$refused rejects the time of the request; set this machine's clock" ;;
    *ExpiredToken* | *TokenExpired* | *InvalidToken*) echo "$refused rejects the session token; renew the temporary credentials" ;;
    *PermanentRedirect* | *AuthorizationHeaderMalformed* | *BucketRegionError* | *IllegalLocationConstraint* | *'using the specified endpoint'*)
      echo "$refused has the bucket in another region; check \`region\` and \`endpoint\`" ;;
    *AccessControlListNotSupported*) echo "$refused takes no ACLs; set \`acl = bucket-owner-full-control\`" ;;
    *QuotaExceeded* | *StorageFull*) echo "$refused is full; raise the bucket's quota, or free space" ;;
    *AccessDenied*) echo "$refused denies access; allow the key to list the bucket and to get, put and delete its objects, and set \`no_check_bucket = true\`, and \`env_auth = true\` for a role" ;;
    *Forbidden*) echo "$refused gives no reason; check \`provider\`, \`region\`, the keys and their permissions" ;;
  esac
}

# Exits with the errors of the last rclone command and their likely cause. $1 is the message if the cause is unknown.
fail_remote() {
  cat "$work/errors" >&2
  # The response to a HEAD request has no body, and so no error code. Request a listing to get one.
  ! grep -Eq 'Forbidden|[Ss]tatus ?[Cc]ode: (301|400)' "$work/errors" ||
    rclone lsf "${remote%%:*}:" --s3-no-head-object --low-level-retries 1 >/dev/null 2>>"$work/errors" || :
  cause=$(cause_of "$work/errors")
  fail "${cause:-${1:-BUCKET_FAILED: a request to $remote has failed; check the endpoint and the network, and try again}}"
}

must() {
  rclone "$@" 2>"$work/errors" || fail_remote
}

# Runs rclone, and treats a missing path (exit code 3) as empty.
if_present() {
  rclone "$@" 2>"$work/errors" || [ $? = 3 ] || fail_remote
}

list_objects() {
  if_present lsf "$remote" -R --files-only --format sp --separator ' ' "$@"
}

# Sets `newest` to the last complete upload, if any, and `uploads` to it and the previous one.
list_uploads() {
  list_objects --max-depth 2 --exclude '/files/**' >"$work/stored"
  uploads=$(sed -nE 's,^[^ ]+ (indexes|manifests)/([0-9]+-[0-9a-f]+)$,\2,p' "$work/stored" | sort -u | sort -rn |
    awk -F - 'NR == 1 { last = $1 } $1 + 1 >= last + 0')
  newest=$(echo "$uploads" | head -n 1)
}

is_stored() {
  grep -q " $1\$" "$work/stored"
}

# Copies an object to a file, as far as it can be decrypted. Returns 1 if the object is missing or damaged. Any other
# error ends the script, because an outage must not pass for damage.
fetch() {
  : >"$2"
  if ! is_stored "$1"; then
    if_present lsf "$remote/$1" --files-only >"$work/found"
    [ ! -s "$work/found" ] || fail "BACKUP_UNREADABLE: the listing of $remote lacks $1, which exists; try again"
    return 1
  fi
  # Try twice, to tell damage in transit from a damaged object.
  for _ in 1 2; do
    if rclone cat "$remote/$1" >"$2" 2>"$work/errors"; then
      ! grep -qxF "$(($(wc -c <"$2"))) $1" "$work/stored" || return 0
      # On S3, an object that is gone reads as an empty directory.
      if_present lsf "$remote/$1" --files-only >"$work/found"
      [ -s "$work/found" ] || return 1
      fail "BACKUP_UNREADABLE: $remote/$1 did not arrive with its listed size; try again"
    fi
    if grep -q 'unexpected EOF' "$work/errors"; then
      fetch_encrypted "$1" "$2"
      return
    fi
    grep -Eq 'failed to authenticate decrypted block|not an encrypted file|too short to be encrypted|truncated block header|(object|directory) not found' "$work/errors" ||
      fail_remote "BACKUP_UNREADABLE: cannot read $remote/$1; try again, or delete the object if the storage has lost it"
  done
  return 1
}

# Like `fetch`, but downloads the object before decrypting it. Older versions of rclone report the same error for a damaged
# last block and for a broken connection.
fetch_encrypted() {
  unreadable="BACKUP_UNREADABLE: cannot read $remote/$1; try again"
  mkdir -p "$work/encrypted" || fail "$unreadable"
  rclone cat "$remote/$1" --crypt-no-data-encryption >"$work/encrypted/object.bin" 2>"$work/errors" || fail_remote "$unreadable"
  size=$(awk -v object="$1" '$2 == object { printf "%.0f", 32 + $1 + 16 * int(($1 + 65535) / 65536); exit }' "$work/stored")
  [ "$(($(wc -c <"$work/encrypted/object.bin")))" = "$size" ] || fail "$unreadable"
  ! rclone cat "${remote%%:*}:object" --crypt-remote "$work/encrypted" --crypt-filename-encryption off >"$2" 2>"$work/errors" || return 0
  grep -Eq 'unexpected EOF|failed to authenticate' "$work/errors" || fail_remote "$unreadable"
  return 1
}

mark_damaged() {
  grep -qxF "$1" "$work/damaged" || echo "$1" >>"$work/damaged"
}

# Lists the objects, and fetches the indexes. A damaged index becomes an empty file.
survey() {
  # The files are listed after the uploads, so that a concurrent upload does not seem to lack any.
  list_uploads
  list_objects --fast-list --include '/files/**' >>"$work/stored"
  : >"$work/damaged"
  for upload in $uploads; do
    mkdir -p "$work/$upload"
    fetch "indexes/$upload" "$work/$upload/index" && grep -q ' manifest ' "$work/$upload/index" && continue
    : >"$work/$upload/index"
    mark_damaged "indexes/$upload"
  done
  [ -s "$work/damaged" ] || return 0
  # If names are not encrypted, a wrong password makes every object look damaged.
  for object in $(awk '$1 > 0' "$work/stored" | sort -n | awk 'NR <= 20 { print $2 }'); do
    # With no_data_encryption set by mistake, an object arrives with its encryption header.
    ! fetch "$object" "$work/object" || [ "$(head -c 6 "$work/object" | tr -d '\0')" = RCLONE ] || return 0
  done
  fail "BACKUP_WRONG_PASSWORD: cannot decrypt the objects in $remote; check the crypt remote's password and password2"
}

lock() {
  exec 9>>"$directory/uploads"
  flock -n 9 || fail "UPLOAD_LOCKED: cannot lock $directory/uploads; wait until the other upload or download has finished"
}

# Prints a line "SIZE MTIME FILE" for each file, with the time in nanoseconds since 1970. Skips files such as Thumbs.db.
list_directory() {
  TZ=UTC rclone lsl "$directory" --max-depth 2 --include '/manifest' --include '/log/[0-9]*' --include '/tables-*/[a-zA-Z]*' >"$work/listed"
  awk 'NF == 4 && tolower($4) !~ /(thumbs\.db|desktop\.ini|identifier|\r)$/ {
    split($2 "-" $3, t, "[-:.]")
    year = t[1] - (t[2] + 0 < 3)
    days = 365 * year + int(year / 4) - int(year / 100) + int(year / 400) + int((153 * ((t[2] + 9) % 12) + 2) / 5) + t[3] - 719469
    printf "%s %.0f%s %s\n", $1, ((days * 24 + t[4]) * 60 + t[5]) * 60 + t[6], t[7], $4
  }' "$work/listed" >"$work/unsorted"
  sort "$work/unsorted"
}

# Prints the CRC-32 of standard input in decimal, as the manifest has it.
checksum() {
  sum=$(rclone hashsum crc32) || exit
  echo "$sum" | grep -qvx '[0-9a-f]\{8\}  -' && exit 1
  echo $((0x${sum%% *}))
}

is_manifest() {
  sum=$(head -n 1 "$1" | tr -d '\n' | checksum) || fail "cannot compute the checksum of $1"
  [ "$sum" = "$(sed -n 2p "$1")" ]
}

# Writes two lists for a manifest. `contents` has the newest restore point, then the others from oldest to newest:
#
#   point TIME MIN END
#   file FILE BYTES CHECKSUM [FROM TO]   a table, or the part of a log file that has changed since the preceding point
#
# `needed` has a line "FILE BYTES CHECKSUM" for the longest part of each file that a point uses.
read_manifest() {
  head -n 1 "$1" | tr -d '"' | tr '{}' '\n\n' | awk -F '[:,]' '
    /generation:[0-9]+,origin:$/ { point = $(NF - 2) }
    match($0, /takenAtMs:[0-9]+/) { time = substr($0, RSTART + 10, RLENGTH - 10) }
    $2 == "min" { print "point", time, $3, $5 }
    $1 == "name" { name = $2; sub(".*/", "", name); print "file", "tables-" point "/" name, $4, $6 }
    $1 == "from" { print "file", "log/" substr("00000000000000000000", length($2) + 1) $2 ($12 == "" ? "" : "." $12), $6, $8, $2, $4 }
  ' >"$work/contents"
  awk '$1 == "file" && (!($2 in bytes) || $3 + 0 > bytes[$2] + 0) { bytes[$2] = $3; sum[$2] = $4 }
    END { for (file in bytes) print file, bytes[file], sum[file] }' "$work/contents" | sort >"$work/needed"
}

# Prints the lines "FILE BYTES CHECKSUM PATH" of the list $2 whose PATH below $1 is unreadable or has another checksum.
# Each path is read only once.
mismatches() {
  awk 'FILENAME == ARGV[1] { known[$2] = 1; next } !($4 in known) { print $4 }' "$work/sums" "$2" >"$work/unread"
  [ ! -s "$work/unread" ] ||
    rclone hashsum crc32 "$1" --download --fast-list --files-from "$work/unread" >>"$work/sums" 2>/dev/null || :
  awk 'FILENAME == ARGV[1] {
      if ($1 !~ /^[0-9a-f]+$/) next
      sum[$2] = 0
      for (i = 1; i <= 8; i++) sum[$2] = 16 * sum[$2] + index("123456789abcdef", substr($1, i, 1))
      next
    }
    !($4 in sum) || sum[$4] != $3 + 0' "$work/sums" "$2"
}

# Sets `intact` to the length of the longest part of the file $1 that a restore point uses as FILE $2, or to -1.
measure() {
  intact=-1
  for part in $(awk -v file="$2" -v size="$(wc -c <"$1")" '$2 == file && $3 + 0 <= size + 0 { print $3 ":" $4 }' "$work/contents" | sort -rn); do
    sum=$(head -c "${part%:*}" "$1" | checksum) || fail "cannot compute the checksum of $1"
    [ "$sum" = "${part#*:}" ] || continue
    intact=${part%:*}
    return
  done
}

require_unchanged() {
  list_directory >"$work/after"
  cmp -s "$work/before" "$work/after" || fail "BACKUP_CHANGED: a backup modified $directory during the upload; upload again"
}

reject_file() {
  require_unchanged
  fail "BACKUP_DAMAGED: $directory/$1 $2; run \`apogee verify\`"
}

upload() {
  [ -f "$directory/manifest" ] || fail "BACKUP_NOT_FOUND: $directory contains no completed backup"
  lock
  list_directory >"$work/before"
  cp "$directory/manifest" "$work/manifest"
  is_manifest "$work/manifest" || reject_file manifest 'does not match its checksum'
  read_manifest "$work/manifest"
  lost=$(awk 'FILENAME == ARGV[1] { size[$3] = $1; next }
    !($1 in size) || size[$1] + 0 < $2 + 0 { print $1; exit }' "$work/before" "$work/needed")
  [ -z "$lost" ] || reject_file "$lost" 'is missing or truncated'

  find_reusable
  if [ -s "$work/damaged" ]; then
    count=$(wc -l <"$work/damaged")
    publish
    # The damaged upload is now the previous one. A second upload, which needs no files, retires it.
    find_reusable
    publish
    ! is_stored damaged || must deletefile "$remote/damaged"
    echo "Uploaded $directory to $remote, and replaced the damaged or missing objects ($count)"
  elif [ -n "$parent" ] && cmp -s "$work/index" "$work/$parent/index"; then
    is_stored "manifests/$parent" || { require_unchanged && must copyto "$work/manifest" "$remote/manifests/$parent"; }
    echo "$remote is up to date"
  else
    publish
    echo "Uploaded $directory to $remote"
  fi
}

# Names the next upload, and writes its index. An unchanged file keeps its object, unless that is missing or damaged.
find_reusable() {
  survey
  parent=$newest
  number=0
  if [ -n "$parent" ]; then
    grep -qx "$parent" "$directory/uploads" ||
      fail "UPLOAD_OTHER_BACKUP: $directory does not continue the backup in $remote; download that into a new directory, or use a new remote path"
    number=${parent%-*}
  fi
  # An interrupted upload keeps its name, so that it resumes.
  own=$(tail -n 1 "$directory/uploads")
  [ "${own%-*}" = $((number + 1)) ] || own=$((number + 1))-$(od -An -N8 -tx1 /dev/urandom | tr -d ' \n')

  if is_stored damaged && ! { fetch damaged "$work/object" && grep . "$work/object" >>"$work/damaged"; }; then
    echo "The result of the last check of $remote is damaged; check again" >&2
    mark_damaged damaged
  fi
  for upload in $uploads; do cat "$work/$upload/index"; done >"$work/indexed"
  awk 'FILENAME == ARGV[1] { stored[$0] = 1; next }
    { object = "files/" $4 "/" $3 } !(($1 " " object) in stored) { print object }' "$work/stored" "$work/indexed" >>"$work/damaged"
  sort -u -o "$work/damaged" "$work/damaged"
  awk -v own="$own" '
    FILENAME == ARGV[1] { damaged[$0] = 1; next }
    FILENAME == ARGV[2] { key = $1 " " $2 " " $3; if (!(key in kept) && !(("files/" $4 "/" $3) in damaged)) kept[key] = $4; next }
    FILENAME == ARGV[3] { needed[$1] = 1; next }
    $3 == "manifest" || $3 in needed { print $0, (($0 in kept) ? kept[$0] : own) }
  ' "$work/damaged" "$work/indexed" "$work/needed" "$work/before" >"$work/index"
}

publish() {
  awk -v own="$own" '$4 == own { print $3 }' "$work/index" >"$work/changed"
  # A damaged file must not supersede an intact object.
  awk 'FILENAME == ARGV[1] { changed[$0] = 1; next } $1 in changed { print $0, $1 }' "$work/changed" "$work/needed" >"$work/plan"
  mismatches "$directory" "$work/plan" >"$work/suspects"
  while read -r file bytes _ <&3; do
    measure "$directory/$file" "$file"
    [ "$intact" = "$bytes" ] || reject_file "$file" 'does not match its checksum'
  done 3<"$work/suspects"

  grep -qx "$own" "$directory/uploads" || { echo "$own" >>"$directory/uploads" && sync "$directory/uploads"; }
  [ ! -s "$work/changed" ] || must copy "$directory" "$remote/files/$own" --files-from "$work/changed"
  require_unchanged
  cp "$work/stored" "$work/earlier"
  list_uploads
  [ "$newest" = "$parent" ] || fail "UPLOAD_OTHER_BACKUP: another directory was uploaded to $remote during this upload"
  must copyto "$work/index" "$remote/indexes/$own"
  must copyto "$work/manifest" "$remote/manifests/$own"
  remove_unused
}

# Keeps the previous upload, which a download may be reading, and the files of uploads that may still be running.
remove_unused() {
  [ -n "$parent" ] || return 0
  awk -F '[ /-]' -v number="$number" '$2 ~ /^(indexes|manifests)$/ && $3 ~ /^[0-9]+$/ && $3 + 0 < number + 0' "$work/earlier" | delete_objects
  cat "$work/index" "$work/$number"-*/index >"$work/used"
  awk -v number="$number" '
    FILENAME == ARGV[1] { used["files/" $4 "/" $3] = 1; next }
    { split($2, part, "[/-]") }
    part[1] == "files" && part[2] + 0 <= number + 0 && !($2 in used)' "$work/used" "$work/earlier" | delete_objects
}

delete_objects() {
  cut -d ' ' -f 2 >"$work/unused"
  [ ! -s "$work/unused" ] || must delete "$remote" --fast-list --files-from "$work/unused"
}

# Fetches an intact copy of an upload's manifest, if there is one.
fetch_manifest() {
  rm -f "$work/$1/manifest"
  indexed=$(awk '$3 == "manifest" { print "files/" $4 "/manifest"; exit }' "$work/$1/index")
  for object in "manifests/$1" "${indexed:-files/$1/manifest}"; do
    [ "$object" = "$indexed" ] || is_stored "$object" || continue
    if fetch "$object" "$work/object" && is_manifest "$work/object"; then
      [ -e "$work/$1/manifest" ] || cp "$work/object" "$work/$1/manifest"
      ! cmp -s "$work/object" "$work/$1/manifest" || continue
    fi
    mark_damaged "$object"
  done
}

# Reads all files of an upload. If it has an intact manifest, writes two lists to its work directory: `points`, with a line
# "TIME intact|lost" for each restore point, and `delivery`, with a line "FILE PATH" for each file in `staging`.
examine() {
  rm -f "$work/$1/points"
  fetch_manifest "$1"
  [ -e "$work/$1/manifest" ] || return 0
  read_manifest "$work/$1/manifest"
  # Where the index has no entry, the newest object of that name is the most likely one.
  sed -n 's,^[^ ]* files/,,p' "$work/stored" | sort -rn >"$work/files"
  awk -v own="$1" -v flag="$work/incomplete" '
    FILENAME == ARGV[1] { file = substr($0, index($0, "/") + 1); if (!(file in likely) && $0 + 0 <= own + 0) likely[file] = $0; next }
    FILENAME == ARGV[2] { if (NF == 4) indexed[$3] = $4 "/" $3; next }
    $1 in indexed { print $0, indexed[$1]; next }
    { print $0, (($1 in likely) ? likely[$1] : own "/" $1); print $1 >flag }
  ' "$work/files" "$work/$1/index" "$work/needed" >"$work/plan"
  [ ! -e "$work/incomplete" ] || { rm "$work/incomplete" && mark_damaged "indexes/$1"; }
  if [ -n "$staging" ]; then
    cut -d ' ' -f 4 "$work/plan" >"$work/objects"
    # `salvage` reads each object that fails here again, and reports the error.
    rclone copy "$remote/files" "$staging" --fast-list --files-from "$work/objects" --retries 1 2>/dev/null || :
  fi
  mismatches "${staging:-$remote/files}" "$work/plan" >"$work/suspects"
  awk 'FILENAME == ARGV[1] { suspect[$1] = 1; next } !($1 in suspect) { print $1, $4 }' "$work/suspects" "$work/plan" >"$work/$1/delivery"
  : >"$work/salvaged"
  while read -r file bytes _ object <&3; do salvage "$1"; done 3<"$work/suspects"
  list_points >"$work/$1/points"
}

# Finds the longest intact part of `file` in `object`, or in the object of another upload.
salvage() {
  best=-1
  copy=${staging:-$work}/object
  others=$(awk -v file="$file" -v object="$object" '$0 != object && substr($0, index($0, "/") + 1) == file' "$work/files")
  for candidate in "$object" $others; do
    fetch "files/$candidate" "$copy" || [ "$candidate" != "$object" ] || mark_damaged "files/$object"
    measure "$copy" "$file"
    if [ "$intact" -gt "$best" ]; then
      best=$intact
      # The file gets a new modification time, so the next upload from this directory replaces its object.
      [ -z "$staging" ] || { mkdir -p "$staging/salvaged-$1/${file%/*}" && head -c "$best" "$copy" >"$staging/salvaged-$1/$file"; } ||
        fail "cannot write to $staging"
    fi
    [ "$best" -lt "$bytes" ] || break
    mark_damaged "files/$object"
  done
  echo "$file $best" >>"$work/salvaged"
  [ "$best" -lt 0 ] || echo "$file salvaged-$1/$file" >>"$work/$1/delivery"
}

list_points() {
  awk '
    FILENAME == ARGV[1] { intact[$1] = $2; isDamaged = 1; next }
    $1 == "point" { count++; time[count] = $2; min[count] = $3; end[count] = $4; next }
    { isShort = ($2 in intact) && intact[$2] + 0 < $3 + 0 }
    NF == 4 { if (isShort) lost[count] = 1; next }
    { segment[count, ++segments[count]] = $5 " " $6 " " isShort }
    END {
      for (i = 1; i <= count; i++) {
        p = i % count + 1
        for (j = 1; j <= segments[p]; j++) { split(segment[p, j], word, " "); to[word[1]] = word[2]; short[word[1]] = word[3] + 0 }
        for (at = min[p]; isDamaged && !lost[p] && at + 0 < end[p] + 0; at = to[at]) lost[p] = !(at in to) || short[at]
        print time[p], (lost[p] ? "lost" : "intact")
      }
    }' "$work/salvaged" "$work/contents"
}

# Examines the uploads, and sets `chosen` to the newest one with an intact restore point, or else with an intact manifest.
choose_upload() {
  for _ in 1 2 3; do
    chosen=
    usable=
    for upload in $uploads; do
      [ -z "$usable" ] || [ -z "$staging" ] || break
      examine "$upload"
      [ -e "$work/$upload/points" ] || continue
      chosen=${chosen:-$upload}
      ! grep -q intact "$work/$upload/points" || usable=${usable:-$upload}
    done
    chosen=${usable:-$chosen}
    [ -s "$work/damaged" ] || return 0
    # Later uploads remove objects, which is no damage.
    cp "$work/stored" "$work/earlier"
    examined=$newest
    list_uploads
    [ "$newest" != "$examined" ] || { mv "$work/earlier" "$work/stored" && return; }
    require_backup
  done
  fail "BACKUP_CHANGED: uploads modified $remote while it was being read; try again"
}

require_backup() {
  survey
  [ -z "$newest" ] || return 0
  # rclone reports a missing bucket as a missing directory. Only the response tells them apart.
  rclone lsf "$remote" --dump responses 2>&1 >/dev/null | grep -o NoSuchBucket >"$work/errors" || :
  # Both cases have the same exit code, because the first upload may create the bucket.
  [ ! -s "$work/errors" ] || fail "$(cause_of "$work/errors")" 66
  fail "BACKUP_NOT_FOUND: $remote contains no complete upload, or has another crypt password" 66
}

time_of() {
  echo "$(date -u -d "@${1%???}" +%Y-%m-%dT%H:%M:%S).${1#"${1%???}"}Z"
}

# Names the damaged objects and their cost, and sets `loss` to a summary unless every restore point is intact.
report() {
  loss=
  awk -F '[ /]' -v newest="$newest" '$2 == "files" && $4 == "manifest" && $3 + 0 > newest + 0 {
    print "Upload " $3 " is not used: it is running, was interrupted, or has lost its index" }' "$work/stored" >&2
  sed 's/^/Damaged or missing object: /' "$work/damaged" >&2
  [ -n "$chosen" ] || { loss='no manifest is intact, so all restore points are lost' && return; }
  for time in $(sed -n 's/ lost$//p' "$work/$chosen/points"); do echo "Lost restore point: $(time_of "$time")" >&2; done
  last=$(sed -n 's/ intact$//p' "$work/$chosen/points" | tail -n 1)
  if [ -z "$last" ]; then
    loss='all restore points are lost'
  elif [ "$chosen" != "$newest" ]; then
    loss="the newest upload is unusable, so the previous upload is used, and all restore points after $(time_of "$last") are lost"
  elif grep -q lost "$work/$chosen/points"; then
    loss="$(grep -c lost "$work/$chosen/points") of $(grep -c . "$work/$chosen/points") restore points are lost; restore the newest intact one with --at $(time_of "$last")"
  fi
}

fail_damaged() {
  fail "BACKUP_DAMAGED: $remote has damaged or missing objects, such as $(head -n 1 "$work/damaged"); $1"
}

download() {
  [ ! -e "$directory/manifest" ] || fail "BACKUP_FOLDER_NOT_EMPTY: $directory already contains a backup; use a new directory"
  require_backup
  mkdir -p "$directory"
  lock
  staging=$directory/download.tmp
  mkdir -p "$staging"
  choose_upload
  report
  [ -n "$chosen" ] || fail_damaged "$loss"
  # With its original modification time, the manifest counts as unchanged in the next upload.
  if [ -s "$work/damaged" ]; then cp "$work/$chosen/manifest" "$staging"; else must copyto "$remote/$indexed" "$staging/manifest"; fi
  while read -r file path; do
    [ -d "$directory/${file%/*}" ] || mkdir "$directory/${file%/*}"
    mv "$staging/$path" "$directory/$file"
  done <"$work/$chosen/delivery"
  echo "$newest" >"$directory/uploads"
  # Until it has its manifest, the directory is not a backup.
  mv "$staging/manifest" "$directory/manifest"
  rm -r "$staging"
  [ -z "$loss" ] || fail_damaged "$loss"
  echo "Downloaded $remote to $directory"
}

check() {
  require_backup
  choose_upload
  report
  if [ ! -s "$work/damaged" ]; then
    is_stored "manifests/$newest" || echo "The manifest has no second copy; the next upload adds it" >&2
    echo "$remote is intact; restore points: $(grep -c . "$work/$chosen/points")"
    return
  fi
  rclone copyto "$work/damaged" "$remote/damaged" --ignore-times ||
    fail_damaged "${loss:-no restore point is lost}. This result could not be saved, so check again with write access before you upload"
  fail_damaged "${loss:-no restore point is lost}. The next upload replaces the objects"
}

case "$# ${1:-} ${3:-${2:-}}" in
  '3 upload '?*:?* | '3 download '?*:?* | '2 check '?*:?*) ;;
  *) fail "usage: $0 upload|download DIRECTORY REMOTE:PATH, or $0 check REMOTE:PATH" 2 ;;
esac
# The path is absolute, because rclone would take a colon in a relative one for a remote.
case $2 in /*) directory=$2 ;; *) directory=$PWD/$2 ;; esac
remote=${3:-$2}
remote=${remote%/}
# Where a download keeps the objects. A check keeps none.
staging=
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 143' HUP INT TERM
: >"$work/sums"

drop_variables
require_rclone
"$1"
