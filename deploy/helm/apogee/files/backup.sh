#!/bin/sh
# Backs up every broker name to its own directory. A failure does not skip the remaining names.
set -u

# A shell defers a trap until its foreground command ends, so the backup runs in the background.
trap 'kill -TERM "${!:-}" 2>/dev/null; wait; exit 143' TERM

status=0
for name in $BROKER_NAMES; do
  [ ! -e "/tmp/failed-$name" ] || continue
  sh /etc/apogee/admin backup -b "$name" --to "/backups/$name" ${KEEP:+--keep "$KEEP"} ${RATE:+--rate "$RATE"} &
  wait $! && continue
  # With a remote, this is an init container. It must succeed for the other names to be uploaded; see backup-transfer.sh.
  if [ -n "${REMOTE:-}" ]; then : >"/tmp/failed-$name"; else status=1; fi
done
exit $status
