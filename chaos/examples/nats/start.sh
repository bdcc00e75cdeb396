# One server of a NATS cluster with JetStream, with its default settings.
. /members.sh
routes=$(for n in $NUMBERS; do [ "$n" = "$NUMBER" ] || echo "nats://$(name_of "$n"):6222"; done | paste -sd,)
exec /usr/sbin/nats-server --name "n$NUMBER" --jetstream --store_dir /data --http_port 8222 \
  --cluster_name lab --cluster nats://0.0.0.0:6222 --routes "$routes"
