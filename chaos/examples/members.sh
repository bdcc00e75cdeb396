# Sourced by the start scripts. Compose names replicas PROJECT-SERVICE-1, -2, …, and Docker's DNS knows these names.
#
#   NUMBER    of this replica, from 1
#   NUMBERS   of all replicas
#   name_of   prints the host name of a replica
set -euo pipefail

name_of() { echo "$PREFIX-$1"; }
address_of() { getent ahostsv4 "$(name_of "$1")" | awk '{ print $1; exit }'; }

NUMBERS=$(seq "$REPLICAS")

# At the first start, wait for all replicas: some systems resolve names only once. A container keeps its files.
if [ ! -s number ]; then
  for n in $NUMBERS; do
    for _ in $(seq 300); do address_of "$n" >/dev/null && break || sleep 0.1; done
    if [ "$(address_of "$n")" = "$(hostname -i)" ]; then echo "$n" >number; fi
  done
fi
NUMBER=$(<number)
