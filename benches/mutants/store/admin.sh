#!/usr/bin/env bash
# Sends one command to a member: ADDRESS TRIES WORDS... Succeeds once the answer is 1.
# With 0 tries, prints the answer instead.
exec 3<>"/dev/tcp/$1/6379" || exit 1
tries=$2
shift 2
while printf '%s\r\n' "$*" >&3 && read -r -t 3 answer <&3; do
    if [ "$tries" = 0 ] && [[ $answer == :* ]]; then echo "$answer" && exit 0; fi
    if [ "$answer" = $':1\r' ]; then exit 0; fi
    ((--tries > 0)) || break
    sleep 0.2
done
exit 1
