production:
  adapter: mysql2
  host: <%= ENV['REDMINE_DB_MYSQL'] %>
  database: redmine
  username: redmine
  password: <%= ENV['REDMINE_DB_PASSWORD'] %>
  encoding: utf8mb4
