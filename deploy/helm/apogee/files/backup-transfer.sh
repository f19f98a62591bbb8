#!/bin/sh
# Runs in rclone's image: with `download` before the backups, and with `upload` after them. If a step fails for a broker
# name, the file /tmp/failed-NAME skips the later steps for that name, and the upload fails the Job.
# `check` runs in a Job of its own.
set -u

# This shell is process 1, so its exit also ends the transfer, which is safe at any point.
trap 'exit 143' TERM

transfer() {
  sh /etc/apogee/backup-remote "$1" "/backups/$name" "$REMOTE/$name" &
  wait $!
}

status=0
for name in $BROKER_NAMES; do
  if [ "$1" = download ]; then
    # A new volume continues the uploaded backup. After a download with lost files, the backup repairs what it can.
    [ -e "/backups/$name/manifest" ] || transfer download || [ $? = 66 ] ||
      [ -e "/backups/$name/manifest" ] || : >"/tmp/failed-$name"
  elif [ "$1" = check ]; then
    sh /etc/apogee/backup-remote check "$REMOTE/$name" &
    wait $! || status=1
  elif [ -e "/tmp/failed-$name" ]; then
    echo "$name was not uploaded: see the logs of the containers download and backup" >&2
    status=1
  else
    transfer upload || status=1
  fi
done
exit $status
