# One member of etcd, with its default timings: an election after 1 s of silence.
# With --pre-vote, the default since 3.5, a member that returns from a cut does not depose the leader.
. /members.sh
members=$(for n in $NUMBERS; do echo "m$n=http://$(name_of "$n"):2380"; done | paste -sd,)
exec etcd --pre-vote --name "m$NUMBER" --data-dir /data/etcd --initial-cluster "$members" \
  --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$(name_of "$NUMBER"):2380" \
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$(name_of "$NUMBER"):2379"
