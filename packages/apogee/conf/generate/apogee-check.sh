#!/bin/bash
# Succeeds if this member can serve its Raft group's virtual address. The arguments are its dLegerClientPort and httpPort.

# The client port is closed during store recovery, and when the member has had no leader for 5 s.
[ -n "$(ss -Hltn "sport = :$1")" ] || exit 1

# A hung broker still accepts connections, so it must also respond.
exec 3<>"/dev/tcp/127.0.0.1/$2" || exit 1
printf 'GET /livez HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&3
read -r -t 1.5 _ status _ <&3 && [ "$status" = 200 ]
