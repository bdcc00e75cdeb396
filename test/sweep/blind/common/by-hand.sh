# Sourced by each by-hand.sh, which defines trouble(). Run as: [BUG=1] ./by-hand.sh
# TROUBLE=calm does nothing instead; TROUBLE=storm freezes, cuts off and kills every container in turn.
cd "$(dirname "$0")" || exit 2
name=$(basename "$PWD" | cut -c1-3)
project=blind-$name-${BUG:-0}-$$
net=${project}_default
dc() { docker compose -p "$project" -f compose.yml "$@" 2>/dev/null; }
box() { echo "$project-$1-${2:-1}"; }
crash() { docker kill "$1"; sleep "${2:-1}"; docker start "$1"; }
freeze() { docker pause "$1"; sleep "$2"; docker unpause "$1"; }
in_net() { docker run --rm --network "container:$1" --cap-add NET_ADMIN blind-apps sh -c "$2"; }
calm() { sleep 15; }
storm() {
  for each in $(dc ps -q); do
    freeze "$each" 6; sleep 2
    in_net "$each" 'iptables-legacy -A INPUT -j DROP && sleep 5 && iptables-legacy -F INPUT'; sleep 2
    crash "$each" 3; sleep 3
  done
}
cleanup() { docker rm -f "$project-driver" "$project-extra" >/dev/null 2>&1; dc down -v -t 0; }
trap cleanup EXIT
trap 'exit 2' INT TERM

dc up -d || { echo "$name: did not start"; exit 2; }
docker run -d --name "$project-driver" --network "$net" -v "$PWD:/app:ro" -v "$PWD/../common:/common:ro" \
  blind-apps node /common/drive.mjs >/dev/null
tries=0
until docker logs "$project-driver" 2>&1 | grep -q ready; do
  [ $((tries += 1)) -gt 60 ] && { echo "$name: never ready"; dc logs --tail 10; exit 2; }
  sleep 0.5
done
"${TROUBLE:-trouble}" >/dev/null
docker kill -s USR2 "$project-driver" >/dev/null
docker wait "$project-driver" >/dev/null
result=$(docker logs "$project-driver" 2>&1 | tail -1)
exited=$(dc ps -a --status exited --services | xargs)
[ -n "$exited" ] && result="BROKEN ${result#* } exited: $exited"
echo "$name BUG=${BUG:-} $result"
[ -z "$LOGS" ] || dc logs --tail "$LOGS"
