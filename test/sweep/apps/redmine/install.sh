# Installs Redmine with its default data, the project "items", the REST API and a fixed API key of the administrator.
. /install/common.sh
export REDMINE_DB_MYSQL=127.0.0.1 REDMINE_DB_PASSWORD=example-password REDMINE_LANG=en SECRET_KEY_BASE=example-secret

start_mariadb redmine
bundle exec rake db:migrate >/dev/null
bundle exec ruby - <<'RUBY'
require './config/environment'
Redmine::DefaultData::Loader.load('en')
Setting.rest_api_enabled = '1'
admin = User.find_by_login('admin')
admin.update!(password: 'example-password', must_change_passwd: false)
Token.create!(user: admin, action: 'api').update_column(:value, '0123456789abcdef0123456789abcdef01234567')
Project.create!(name: 'Items', identifier: 'items')
RUBY
stop_mariadb
