#!/bin/sh
# Sends a message and reads it back. At a standby site, checks that a switch is possible.
set -eu

admin() { sh /etc/apogee/admin "$@"; }
if admin cluster replicas | grep -q ' STANDBY '; then
  admin standby switch --dry-run
  exit
fi
topic=apogee-helm-test
body="sent by helm test at $(date +%s)"
admin topic create $topic -c "$CLUSTER_NAME"
admin send $topic "$body"
admin tail $topic --from -10 --no-follow --format '{{body}}' | grep -Fx "$body"
