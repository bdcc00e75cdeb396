# Installs Gitea with the user "example", the repository "example/items" and a fixed API token.
. /install/common.sh
TOKEN=0123456789abcdef0123456789abcdef01234567
CONFIG=/data/custom/conf/app.ini

start_postgres gitea
sed -i 's/db:5432/127.0.0.1:5432/' $CONFIG
runuser -u git -- gitea migrate
runuser -u git -- gitea admin user create --admin --username example --password example-password \
  --email example@example.com --must-change-password=false
runuser -u git -- gitea admin user generate-access-token --username example --token-name workload --scopes all

# Gitea only generates random tokens, so the stored hash is replaced with the hash of the fixed token.
hash=$(node -p "crypto.pbkdf2Sync('$TOKEN', 'example', 10000, 50, 'sha256').toString('hex')")
psql -U gitea -c "update access_token set token_hash = '$hash', token_salt = 'example',
  token_last_eight = '${TOKEN: -8}'"

setpriv --reuid git --regid git --init-groups env HOME=/home/git USER=git gitea web &
gitea_pid=$!
wait_for curl -f http://127.0.0.1:3000/api/healthz
curl -sS --fail-with-body -H "authorization: token $TOKEN" --json '{"name":"items","auto_init":true}' \
  http://127.0.0.1:3000/api/v1/user/repos
kill $gitea_pid
wait $gitea_pid || true

sed -i 's/127.0.0.1:5432/db:5432/' $CONFIG
stop_postgres
