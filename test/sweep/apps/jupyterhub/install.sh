# Starts JupyterHub once, so that the hub creates its tables, its roles and the token of the service.
. /install/common.sh
export DATABASE_URL=postgresql://jupyterhub:example-password@127.0.0.1/jupyterhub

start_postgres jupyterhub
jupyterhub -f /etc/jupyterhub/jupyterhub_config.py &
hub_pid=$!
wait_for curl -f -H 'authorization: token example-service-token' http://127.0.0.1:8000/hub/api/users
kill $hub_pid
wait $hub_pid || true
stop_postgres
